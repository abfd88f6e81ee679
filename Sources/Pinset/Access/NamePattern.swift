/// A pattern for dataset names, in which `*` matches any text and `?` one character.
package struct NamePattern: Equatable, Sendable {
    /// The limit on all patterns of one token, with one byte between them.
    package static let byteLimit = 4096

    package let text: String

    package init(_ text: String) { self.text = text }

    /// The bytes that every matching name begins with.
    package var prefix: String { String(text.prefix { $0 != "*" && $0 != "?" && $0.isASCII }) }

    /// Takes time proportional to the product of both lengths at worst.
    package func matches(_ name: String) -> Bool {
        let (pattern, name) = (Array(text), Array(name))
        var (position, offset) = (0, 0)
        // Where to continue if the last `*` has to match one more character.
        var retry: (position: Int, offset: Int)?
        while offset < name.count {
            let next = position < pattern.count ? pattern[position] : nil
            if next == "*" {
                position += 1
                retry = (position, offset + 1)
            } else if next == "?" || next == name[offset] {
                (position, offset) = (position + 1, offset + 1)
            } else if let last = retry {
                (position, offset) = last
                retry = (last.position, last.offset + 1)
            } else {
                return false
            }
        }
        return pattern[position...].allSatisfy { $0 == "*" }
    }
}

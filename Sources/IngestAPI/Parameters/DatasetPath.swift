/// A path below the root of a dataset, as an edit names it.
package struct DatasetPath: Hashable, Sendable, CustomStringConvertible {
    /// Empty for the root.
    package var components: [[UInt8]]
    /// As a destination, such a path is the directory in which an entry keeps its name.
    package var endsInSlash: Bool

    package init(components: [[UInt8]] = [], endsInSlash: Bool = false) {
        self.components = components
        self.endsInSlash = endsInSlash
    }

    /// Ignores empty components and `.`.
    ///
    /// - Parameter parameter: The name of the value in an error.
    package init(_ text: String, parameter: String = "path") throws(ParameterError) {
        let (slash, dot) = (UInt8(ascii: "/"), UInt8(ascii: "."))
        components = text.utf8.split(separator: slash).map(Array.init).filter { $0 != [dot] }
        endsInSlash = text.utf8.last == slash
        guard !components.contains([dot, dot]), !text.utf8.contains(0) else {
            throw .invalid(name: parameter, value: text, expected: "a path without .. and NUL")
        }
    }

    package var isRoot: Bool { components.isEmpty }

    /// The components, joined by slashes.
    package var bytes: [UInt8] { Array(components.joined(separator: [UInt8(ascii: "/")])) }

    /// A text that is parsed as an equal path. It is never empty.
    package var description: String {
        if isRoot { return endsInSlash ? "/" : "." }
        return String(decoding: bytes, as: UTF8.self) + (endsInSlash ? "/" : "")
    }

    /// Where an entry with this name goes if this path is its destination.
    package func destination(ofEntryNamed name: [UInt8]?) -> DatasetPath {
        guard endsInSlash, let name else { return DatasetPath(components: components) }
        return DatasetPath(components: components + [name])
    }
}

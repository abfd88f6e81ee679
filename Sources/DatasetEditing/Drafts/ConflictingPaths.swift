/// The paths at which two writes conflict: their number, and the first ones for a message.
package struct ConflictingPaths: Equatable, Sendable, CustomStringConvertible {
    private static let listLimit = 20
    private static let characterLimit = 255

    package private(set) var listed: [EditPath] = []
    package private(set) var count = 0
    private var last: EditPath?

    package init() {}

    package var isEmpty: Bool { last == nil }

    package var description: String {
        let names = listed.map {
            "'\($0.isRoot ? "." : $0.description.prefix(Self.characterLimit))'"
        }
        let rest = count > listed.count ? " and \(count - listed.count) more" : ""
        return names.joined(separator: ", ") + rest
    }

    /// A path that is added repeatedly in a row counts once.
    mutating func add(_ path: EditPath) {
        guard path != last else { return }
        last = path
        count += 1
        if listed.count < Self.listLimit { listed.append(path) }
    }
}

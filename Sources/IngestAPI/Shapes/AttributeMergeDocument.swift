/// What a merge of mirrored attributes has done.
package struct AttributeMergeDocument: Equatable, Sendable, Codable {
    private static let pathLimit = 100

    /// The number of objects that have new attributes.
    package var changed = 0
    /// The number of objects that both sides have changed differently, and the first 100.
    package private(set) var conflicts = 0
    package private(set) var paths: [String] = []

    package init() {}

    package mutating func addConflict(at path: String) {
        conflicts += 1
        if paths.count < Self.pathLimit { paths.append(path) }
    }
}

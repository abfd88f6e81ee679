import Foundation

/// Test files of other projects, which are not part of this repository (see CONTRIBUTING.md).
package enum ExternalFixtures {
    /// `INGEST_FIXTURES`, or `shared/fixtures` next to the repository.
    private static let directory =
        ProcessInfo.processInfo.environment["INGEST_FIXTURES"]
        ?? URL(fileURLWithPath: #filePath).deletingLastPathComponent().path
        + "/../../../shared/fixtures"

    package static let areAvailable = FileManager.default.fileExists(atPath: directory)

    /// The contents of a fixture such as `go-car/simple-unixfs.car`.
    package static func bytes(_ path: String) -> [UInt8] {
        guard let data = FileManager.default.contents(atPath: directory + "/" + path) else {
            preconditionFailure("cannot read the fixture \(path) in \(directory)")
        }
        return Array(data)
    }

    /// One entry for each fixture; its member `file` is the path.
    package static var manifest: [JSONTree] {
        JSONTree(parsing: bytes("MANIFEST.json")).member("fixtures").elements
    }
}

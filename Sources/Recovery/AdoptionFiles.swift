import PosixIO

/// What a data directory knows of having taken over the disks of a lost one.
package struct AdoptionFiles {
    /// Has the `DiskLabel.cluster` of a standalone daemon's disks.
    package static let nameFile = "disk-group"

    private let directory: String

    package init(in directory: String) { self.directory = directory }

    private var marker: String { directory + "/needs-recovery" }

    package func loadName() throws -> String? {
        let path = directory + "/" + Self.nameFile
        guard try FileSystem.loadStatus(path) != nil else { return nil }
        let text = String(decoding: try FileSystem.loadFile(path), as: UTF8.self)
        return text.split(separator: "\n").first.map(String.init)
    }

    package func saveName(_ name: String) throws {
        try FileSystem.saveFile(directory + "/" + Self.nameFile, Array((name + "\n").utf8))
    }

    /// Keeps the daemon from starting with an empty state, by which every file would be unknown.
    package func requireRecovery() throws { try FileSystem.saveFile(marker, []) }

    func noteRecovery() throws { try FileSystem.removeFile(marker) }

    package var needsRecovery: Bool {
        get throws { try FileSystem.loadStatus(marker) != nil }
    }

    package func checkIsRecovered() throws {
        if try needsRecovery { throw RecoveryRequired(directory: directory) }
    }
}

struct RecoveryRequired: Error, CustomStringConvertible {
    let directory: String

    var description: String {
        "\(directory) has adopted disks, but has no state for them yet; run `ingestd recover` with "
            + "--from-disks or --join first"
    }
}

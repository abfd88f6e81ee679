import Importer

/// What a walk has left out.
package struct WalkOmissions: Sendable {
    /// An entry that `--keep-going` has not stored in its present state.
    package struct Failure: Sendable {
        package let path: String
        package let reason: String
        /// Whether its previous version took its place.
        package let isKept: Bool
    }

    /// Hidden entries, a directory counted as one.
    package var hiddenCount = 0
    /// Sockets, FIFOs and devices.
    package var specialPaths: [String] = []
    /// Further ones, in an archive with too many to name.
    package var unnamedSpecialCount = 0
    /// Entries that kept changing or could not be read.
    package var failures: [Failure] = []
    /// Entries that were removed or renamed after their directory had been listed.
    package var vanishedPaths: [String] = []
    /// Entries that a second listing showed when the walk could no longer visit them.
    package var latePaths: [String] = []
    /// The first directories that changed during the walk, before it had read them. An entry may
    /// have moved from one of them to a directory that had been listed already.
    package var changedDirectories: [String] = []
    package var changedDirectoryCount = 0
    /// The client's own cache and state directories.
    package var clientPaths: [String] = []
    /// For each name in `formatFileNames`, the first hidden entry that has it.
    package var formatPaths: [String: String] = [:]
    package var warnings = EntryWarnings()

    /// The metadata files of Zarr version 2, without which its chunks cannot be read.
    static let formatFileNames: Set = [".zarray", ".zattrs", ".zgroup", ".zmetadata"]

    private static let namedDirectoryLimit = 10

    mutating func noteChangedDirectory(at location: String) {
        changedDirectoryCount += 1
        if changedDirectories.count < Self.namedDirectoryLimit {
            changedDirectories.append(location)
        }
    }

    mutating func noteHidden(_ name: [UInt8], at location: @autoclosure () -> String) {
        hiddenCount += 1
        let text = String(decoding: name, as: UTF8.self)
        if Self.formatFileNames.contains(text), formatPaths[text] == nil {
            formatPaths[text] = location()
        }
    }
}

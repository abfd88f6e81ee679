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

    /// Excluded entries whose names start with a dot. A directory counts as one.
    package var hiddenCount = 0
    /// The first skipped file of each name in `formatFileNames`.
    var formatPaths: [String: String] = [:]
    /// Sockets, FIFOs and devices.
    package var specialPaths: [String] = []
    /// Further ones, in an archive with too many to name.
    package var unnamedSpecialCount = 0
    /// Entries that kept changing or could not be read.
    package var failures: [Failure] = []
    /// Entries that were removed or renamed after their directory had been listed.
    package var vanishedPaths: [String] = []
    /// Of the whole input, so only the last walk has them.
    package var moved = MovedEntries()
    /// The client's own cache and state directories.
    package var clientPaths: [String] = []
    package var warnings = EntryWarnings()

    /// Whether the source has an entry that is not stored, although no option excludes it.
    package var isPartial: Bool { !specialPaths.isEmpty || !failures.isEmpty || !moved.isEmpty }

    /// The metadata files of Zarr version 2, without which its chunks cannot be read.
    private static let formatFileNames: Set = [".zarray", ".zattrs", ".zgroup", ".zmetadata"]

    mutating func noteHidden(_ name: [UInt8], at location: @autoclosure () -> String) {
        hiddenCount += 1
        let text = String(decoding: name, as: UTF8.self)
        if Self.formatFileNames.contains(text), formatPaths[text] == nil {
            formatPaths[text] = location()
        }
    }
}

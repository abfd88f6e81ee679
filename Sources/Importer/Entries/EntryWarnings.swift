/// Entries that are stored, but not in the way that a user may expect.
package struct EntryWarnings: Equatable, Sendable {
    package struct Tally: Equatable, Sendable {
        private var count = 0
        private var first = ""

        package mutating func add(_ path: @autoclosure () -> String) {
            if count == 0 { first = String(path().unicodeScalars.prefix(1024)) }
            count += 1
        }

        fileprivate func message(_ one: String, _ many: String, _ rest: String) -> String? {
            guard count > 0 else { return nil }
            return (count == 1 ? "\(first) \(one)" : "\(first) and \(count - 1) more \(many)")
                + rest
        }
    }

    package var outwardLinks = Tally()
    package var omittedSubvolumes = Tally()
    private var modelessFiles = Tally()

    package init() {}

    /// Whether a symlink's target is outside its tree, judging by its text.
    ///
    /// - Parameter depth: 1 for an entry of the top directory.
    package static func leavesTree(_ target: [UInt8], depth: Int) -> Bool {
        let (slash, dot) = (UInt8(ascii: "/"), UInt8(ascii: "."))
        var level = depth - 1
        for name in target.split(separator: slash) where level >= 0 && name != [dot] {
            level += name == [dot, dot] ? -1 : 1
        }
        return level < 0 || target.first == slash
    }

    /// For a file whose mode is to be preserved. UnixFS reads mode 000 as no mode.
    package mutating func note(fileMode mode: UInt32?, at path: @autoclosure () -> String) {
        if let mode, mode & 0o7777 == 0 { modelessFiles.add(path()) }
    }

    package var messages: [String] {
        [
            outwardLinks.message(
                "is a symlink that points", "are symlinks that point",
                " outside the tree, and targets are not stored; for a directory, "
                    + "--dereference-symlinks stores them"),
            omittedSubvolumes.message(
                "is a nested Btrfs subvolume", "are nested Btrfs subvolumes",
                ", whose files are not in the snapshot and were not stored; take a snapshot of each"
            ),
            modelessFiles.message(
                "has", "have",
                " mode 000, which UnixFS cannot store; such files are restored with the default mode"
            ),
        ].compactMap(\.self)
    }
}

extension ImportOptions {
    /// What of an entry's metadata goes into its block, by the rules of Kubo's `add`.
    package func storedMetadata(of kind: EntryKind, source: EntryMetadata) -> EntryMetadata {
        EntryMetadata(
            mode: storedMode(of: kind, source: source.mode), mtime: storedMtime(source.mtime))
    }

    private func storedMode(of kind: EntryKind, source: UInt32?) -> UInt32? {
        if kind == .symlink { return nil }
        if let customMode { return customMode & 0o777 }
        guard preserveMode, let source else { return nil }
        let bits = source & 0o7777
        // Go sees mode 0 of a file as "none"; a directory's type bit makes its mode never 0.
        return kind == .file && bits == 0 ? nil : bits
    }

    private func storedMtime(_ source: UnixFSTime?) -> UnixFSTime? {
        let time = customMtime ?? (preserveMtime ? source : nil)
        return time == .absent ? nil : time
    }
}

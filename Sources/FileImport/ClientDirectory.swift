import PosixIO

/// The directories in which the client keeps its own files. They change during an upload, so no
/// walk includes them.
package enum ClientDirectory {
    /// `$XDG_CACHE_HOME/ingest-cli`, or `nil` without a home directory.
    package static var cache: String? { path("XDG_CACHE_HOME", default: ".cache") }

    /// `$XDG_STATE_HOME/ingest-cli`, or `nil` without a home directory.
    package static var state: String? { path("XDG_STATE_HOME", default: ".local/state") }

    static var all: [String] { [cache, state].compactMap { $0 } }

    private static func path(_ variable: String, default relative: String) -> String? {
        let base = environment(variable) ?? environment("HOME").map { "\($0)/\(relative)" }
        return base.map { $0 + "/ingest-cli" }
    }
}

extension AddInput {
    /// Creates the client's directories before the first walk of an upload. The source may contain
    /// their parents, which must not appear or change between two walks.
    package func createClientDirectories() {
        guard !trees.isEmpty else { return }
        for path in clientDirectories {
            // An upload that needs the directory reports why it is unusable.
            try? FileSystem.makeDirectory(path, permissions: 0o700)
        }
    }
}

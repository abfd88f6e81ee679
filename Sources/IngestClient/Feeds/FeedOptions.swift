import FileImport
import IngestAPI
import PosixIO

/// How a feed treats a folder that programs keep writing to (RFC 0063).
package struct FeedOptions: Sendable {
    /// With `nil`, the user expects the whole source to be stored. The run then waits for young
    /// files, and names every file that it leaves.
    package var minimumAge: Duration?
    package var removesSource = false
    package var overwrites = false
    package var includesTemporary = false
    package var isDryRun = false
    /// Applies without `minimumAge`, and only where a lease shows the writers.
    var defaultAge = Duration.seconds(15)
    /// How long a run without `minimumAge` waits for its files to settle.
    var waitLimit = Duration.seconds(60)

    package init() {}

    /// The destination with which the sources keep their names, however many a glob has matched.
    ///
    /// - Throws: If a file would be deleted, and its name could be lost by accident.
    package func destination(_ typed: String, of source: AddInput, in context: UploadContext)
        async throws -> String
    {
        guard !typed.hasSuffix("/") else { return typed }
        guard source.trees.count == 1, let tree = source.trees.first else { return typed + "/" }
        guard try Directory.current.loadStatus(tree.argument.bytes)?.kind == .file else {
            return typed
        }
        let target = try await context.retrying {
            try await context.client.editTarget(typed, isOwn: true, draft: nil)
        }
        if let entry = target.entry { return entry.type == .directory ? typed + "/" : typed }
        guard removesSource, let name = try target.location.path.components.last,
            name != tree.name, !name.contains(UInt8(ascii: "."))
        else { return typed }
        throw SourceError(
            "\(tree.argument) would become the file '\(typed)' and lose its name; write "
                + "'\(typed)/' to put it in that directory, or rename the file first")
    }
}

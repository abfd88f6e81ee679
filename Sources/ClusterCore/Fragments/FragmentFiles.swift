import NIOCore
import ShardReading

/// Access to fragment files on any peer.
protocol FragmentFiles: Sendable {
    /// Unverified bytes.
    ///
    /// - Throws: `BlockUnavailable` if the holder is unreachable.
    func bytes(_ range: Range<Int>, of source: FragmentSources.Source) async throws -> [UInt8]
    /// Has the holder scrub its file.
    func suspect(_ source: FragmentSources.Source) async
}

extension ShardReader: FragmentFiles {
    func bytes(_ range: Range<Int>, of source: FragmentSources.Source) async throws -> [UInt8] {
        Array(buffer: try await bytes(range, of: source.fragment, on: source.holder))
    }

    func suspect(_ source: FragmentSources.Source) async {
        await suspect(source.fragment, on: source.holder)
    }
}

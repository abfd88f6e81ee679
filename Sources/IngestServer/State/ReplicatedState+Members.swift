import IngestAPI
import Multiformats
import PeerRuntime

/// Resolves the peer IDs in a request's path.
extension ReplicatedState {
    func member(_ text: String) async throws -> PeerID {
        let id = try PeerID(text)
        let isKnown = try await read { $0.members.contains { $0.peer == id } }
        guard isKnown else {
            throw Problem(
                .peerNotFound, "server \(id) is not a member; GET /peers lists the members")
        }
        return id
    }

    /// - Parameter text: One ID, or several separated by commas.
    /// - Returns: Each member once, ascending.
    func members(listedIn text: String) async throws -> [PeerID] {
        var found: Set<PeerID> = []
        for id in Set(text.split(separator: ",", omittingEmptySubsequences: false)).sorted() {
            found.insert(try await member(String(id)))
        }
        return found.sorted()
    }
}

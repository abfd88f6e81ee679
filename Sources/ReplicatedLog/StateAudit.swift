import Multiformats
import Pinset

/// Replays what a peer has archived and checks after every command what must never happen.
package struct StateAudit: Sendable {
    /// Commands that were replayed.
    package private(set) var commandCount = 0
    /// The state at the end of the archive.
    package private(set) var appliedIndex = LogIndex.beforeFirst
    package private(set) var digest: [UInt8] = []
    /// The largest share of a capacity that was ever used or reserved, in millionths.
    package private(set) var fullestMillionths = 0

    private var levels: [PeerID: Int] = [:]

    /// Replays the archive of a peer that does not run.
    ///
    /// - Throws: `StateAuditError` for the first command that broke a rule, and when the archive does not
    ///   lead to the state that was saved, or that state does not load from its own snapshot.
    package init(of store: StateStore, snapshots: SnapshotFiles) async throws {
        try await replay(store, from: snapshots)
        try checkSnapshot(of: store)
    }

    /// Other peers join and catch up through snapshots.
    private func checkSnapshot(of store: StateStore) throws {
        var (writer, reader) = (StateSnapshotWriter(), StateSnapshotReader())
        let rows = try store.loadRows()
        guard !rows.isEmpty else { return }
        do {
            try reader.add(writer.head)
            for row in rows { try reader.add(writer.line(of: row)) }
            try reader.add(writer.end)
            _ = try reader.finish()
        } catch {
            throw StateAuditError.unloadableSnapshot("\(error)")
        }
    }

    private mutating func replay(_ store: StateStore, from snapshots: SnapshotFiles) async throws {
        let replayed = try await replayArchive(of: store, from: snapshots) { state in
            try look(at: state)
        }
        // The first state was before any command.
        commandCount -= 1
        appliedIndex = replayed.appliedIndex
        digest = replayed.digest()
        if let finding = replayed.checkInvariants().first {
            throw StateAuditError.unsound(finding)
        }
        let saved = try store.loadState()
        guard saved.appliedIndex == appliedIndex, saved.digest() == digest else {
            throw StateAuditError.differs(saved: saved.appliedIndex, replayed: appliedIndex)
        }
    }

    private mutating func look(at state: PinsetState) throws {
        commandCount += 1
        for peer in state.holders {
            let level = peer.usedByteCount + peer.reservedByteCount
            defer { levels[peer.peer] = level }
            // A capacity may shrink below what is there; then no command may add to it.
            // What the first state has was raised before it.
            let reserve = state.reserveByteCount(of: peer)
            if level - reserve > peer.capacityByteCount, level > levels[peer.peer] ?? level {
                throw StateAuditError.overfull(
                    peer.peer, index: state.appliedIndex, level: level,
                    capacity: peer.capacityByteCount)
            }
            if peer.capacityByteCount > 0, level <= peer.capacityByteCount {
                let share = Double(level) / Double(peer.capacityByteCount)
                fullestMillionths = max(fullestMillionths, Int(share * 1_000_000))
            }
        }
    }
}

/// What a replay found.
package enum StateAuditError: Error, CustomStringConvertible {
    case overfull(PeerID, index: LogIndex, level: Int, capacity: Int)
    case unsound(String)
    case differs(saved: LogIndex, replayed: LogIndex)
    case unloadableSnapshot(String)

    package var description: String {
        switch self {
        case .overfull(let peer, let index, let level, let capacity):
            """
            the command at log index \(index) raised the used and reserved space of server \(peer) \
            to \(level) bytes, above its capacity of \(capacity) and its reserve
            """
        case .unsound(let finding): "the state is inconsistent: \(finding)"
        case .unloadableSnapshot(let cause):
            "the state does not load from its own snapshot, so no server could fetch it: \(cause)"
        case .differs(let saved, let replayed):
            """
            the saved state (log index \(saved)) differs from the replay of its archive (log \
            index \(replayed)); replace it with another server's state (ingestd state cleanup)
            """
        }
    }
}

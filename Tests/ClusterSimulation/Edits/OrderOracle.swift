import Pinset

/// Checks the rule for the conflicts of a commit against the order of the log (RFC 0058).
///
/// The simulated clients commit with `overwrite`, so the rule sees every race and refuses nothing.
final class OrderOracle {
    private struct Write {
        let sequence: Int
        let changes: FileChanges
        /// The version that its run records as the basis of the changes.
        let basis: FileTree
    }

    private unowned let world: World
    /// Of the draft, oldest first.
    private var writes: [Write] = []
    /// By path, the log index of its last change in the versions that was no commit.
    private var changedAt: [Int: Int] = [:]
    /// By path, the log index at which a direct edit first put each file there, or 0 if the path has
    /// had that file before. A write that restores a basis is no conflict.
    private var putAt: [Int: [Block: Int]] = [:]

    init(in world: World) { self.world = world }

    private var index: Int { Int(world.truth.appliedIndex.rawValue) }

    func noteWrite(_ changes: FileChanges, over version: FileTree) {
        guard world.truth.clusterVersion >= 10 else { return }
        writes.append(Write(sequence: index, changes: changes, basis: version))
    }

    /// For any command but a commit.
    func noteVersion(_ version: FileTree, after previous: FileTree, isEdit: Bool) {
        for path in 0..<EditedDataset.pathCount where version[path] != previous[path] {
            changedAt[path] = index
            if let old = previous[path], putAt[path]?[old] == nil {
                putAt[path, default: [:]][old] = 0
            }
            if isEdit, let file = version[path], putAt[path]?[file] == nil {
                putAt[path, default: [:]][file] = index
            }
        }
    }

    /// Applies the daemon's rule to what the state had before a commit.
    ///
    /// - Parameter remaining: The number of writes that have stayed in the draft.
    func checkCommit(of draft: Draft, leaving remaining: Int, over version: FileTree) {
        let own = draft.lastCommit.map { world.edits.dataset.tree($0.root) }
        for (path, write) in lastWrites(among: draft.writes.dropLast(remaining)) {
            let (replaced, written) = (version[path], write.changes[path]?.file)
            var accepted = [write.basis[path], written]
            if let own { accepted.append(own[path]) }
            if !accepted.contains(replaced) {
                guard changedAt[path, default: 0] < write.sequence else { continue }
                world.report("a commit conflicts on a path that no other writer has changed")
            } else if let replaced, replaced != written,
                putAt[path]?[replaced] ?? 0 > write.sequence
            {
                world.report("a commit replaces a newer write without a conflict")
            }
        }
    }

    private func lastWrites(among stored: [DraftWrite]) -> [(path: Int, write: Write)] {
        guard let first = stored.first?.firstSequence, let last = stored.last?.sequence else {
            return []
        }
        let included = writes.filter { (first...last).contains($0.sequence) }
        return (0..<EditedDataset.pathCount).compactMap { path in
            included.last { $0.changes[path] != nil }.map { (path, $0) }
        }
    }
}

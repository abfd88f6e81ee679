/// Enumerates the sets of files to leave out after a read yielded wrong bytes, smallest first.
///
/// Wrong bytes from a replica identify it. Bytes joined from fragments do not, so each fragment is
/// left out in turn. Unlike cell checksums, this also exposes an intact fragment of another shard.
struct SuspectSearch {
    /// Enough for any two of 20 fragments. With more damage, reads succeed after the holders mark it.
    private static let attemptLimit = 256

    private var attempts: [Set<StoredFile>] = [[]]
    private var nextAttempt = 0

    /// The first set is empty.
    mutating func next() -> Set<StoredFile>? {
        guard nextAttempt < attempts.count else { return nil }
        nextAttempt += 1
        return attempts[nextAttempt - 1]
    }

    /// Records that the current attempt got wrong bytes from at least one of `files`.
    mutating func suspect(_ files: Set<StoredFile>) {
        for file in files where attempts.count < Self.attemptLimit {
            let excluded = attempts[nextAttempt - 1].union([file])
            if !attempts.contains(excluded) { attempts.append(excluded) }
        }
    }
}

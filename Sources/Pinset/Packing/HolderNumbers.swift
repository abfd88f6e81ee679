import Multiformats

/// Numbers peers and disks in order of their first use, so that records need not repeat their IDs.
///
/// A number is never reused: records may still name a holder that has been removed.
struct HolderNumbers: Sendable {
    /// By number.
    private(set) var ids: [PeerID] = []
    private var numbers: [PeerID: Int] = [:]

    func number(of id: PeerID) -> Int? { numbers[id] }

    /// The number of a holder, which is the next one if it has none yet.
    mutating func assign(_ id: PeerID) -> Int {
        if let known = numbers[id] { return known }
        numbers[id] = ids.count
        ids.append(id)
        return ids.count - 1
    }
}

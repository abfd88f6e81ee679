import PeerRuntime
import Pinset
import PosixIO
import ShardStorage

/// Tells a disk that was moved from another daemon from a copy of one that is still there. Both
/// have the same label, and the state gives the disk to whichever has the newer one.
struct DiskTakeover {
    /// Marks a disk whose original was seen in use. It outlasts restarts of either server.
    private static let markerName = "disk.is-copy"
    /// The state shows a dead daemon as up until its lease has expired.
    private static let leaseDuration = Duration.seconds(10)

    private let timers: Timers
    /// Since when the state has shown the same disk in use elsewhere.
    private var contestedSince: ContinuousClock.Instant?
    /// Whether it has ever shown that, which makes a copy likely.
    private(set) var wasContested = false

    init(timers: Timers) { self.timers = timers }

    /// Notes whether the previous owner still reports the disk as up.
    ///
    /// - Returns: Whether it has done so for longer than it takes to notice a removed disk or a
    ///   dead server.
    mutating func observe(isContested: Bool, at now: ContinuousClock.Instant) -> Bool {
        contestedSince = isContested ? contestedSince ?? now : nil
        wasContested = wasContested || isContested
        let limit = Self.leaseDuration + (timers.diskProbe + timers.liveness) * 2
        return contestedSince.map { now - $0 >= limit } ?? false
    }

    /// The state's record of a disk that another daemon has, unless the label replaces that daemon.
    static func original(of label: DiskLabel, in state: PinsetState) -> PeerRecord? {
        state.peer(label.id).flatMap { $0.owner != label.owner && label.replaces == nil ? $0 : nil }
    }

    static func isMarked(_ path: String) throws -> Bool {
        try FileSystem.loadStatus("\(path)/\(markerName)") != nil
    }

    static func mark(_ path: String) throws {
        try FileSystem.saveFile("\(path)/\(markerName)", [])
    }

    static func unmark(_ path: String) throws { try FileSystem.removeFile("\(path)/\(markerName)") }

    static func failure(asCopyOf original: PeerRecord, because reason: String) -> DiskFailure {
        DiskFailure(
            .foreign,
            detail: "it is a copy of \(original.name): \(reason); delete its path from "
                + "storage.disks. To use it instead, first remove that disk with ingest-cli disks rm"
        )
    }
}

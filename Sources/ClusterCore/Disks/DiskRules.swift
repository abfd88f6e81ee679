import Multiformats
import Pinset
import PosixIO
import ShardStorage

/// Decides whether a daemon may use a disk, and what it reports about it.
enum DiskRules {
    /// What a daemon knows about one of its configured paths.
    struct Report: Sendable {
        enum Status: Equatable {
            case opening, online
            case failed(DiskFailure)
        }

        let path: String
        var status = Status.opening
        /// The disk that the path has, if its label is this daemon's.
        var disk: PeerID?
        /// The file system of an open disk.
        var pool: StoragePool?
        var encryption = DiskEncryption.unknown
    }

    /// Files with device errors within a minute. Fewer can be bad sectors, which scrub handles.
    private static let errorLimit = 5

    static let starting = DiskFailure(.starting, detail: "it is being opened")
    static let unlabelled = DiskFailure(
        .missing, detail: "it has no \(DiskLabel.fileName), so it is unmounted, erased or new")
    static let newerThanState = DiskFailure(
        .foreign, detail: "it has changes that the state lacks; \(StateRolledBack.remedy)")

    /// Why a label is not that of one of this daemon's disks.
    static func failure(of label: DiskLabel, for peer: PeerID, in cluster: String) -> DiskFailure? {
        if label.cluster != cluster {
            return DiskFailure(.foreign, detail: "it belongs to another cluster, \(label.cluster)")
        }
        guard label.owner != peer else { return nil }
        return DiskFailure(
            .foreign,
            detail: "it belongs to server \(label.owner); to move it here, run ingestd disks add")
    }

    /// Why the state does not accept a disk. Checking first keeps hopeless commands out of the log.
    ///
    /// - Parameter isRecovering: The state may be older than the disk.
    static func failure(of label: DiskLabel, in state: PinsetState, isRecovering: Bool)
        -> DiskFailure?
    {
        guard let record = state.peer(label.id) else {
            guard label.isAttached, !isRecovering else { return nil }
            return DiskFailure(
                .foreign,
                detail: "it was removed from the cluster; delete it from storage.disks, or add it "
                    + "again with ingestd disks add")
        }
        guard record.owner != label.owner else { return nil }
        if Int(clamping: label.epoch) <= record.disk?.epoch ?? 0 {
            return DiskFailure(.foreign, detail: "it has since been attached as \(record.name)")
        }
        guard record.status == .up else { return nil }
        return DiskFailure(
            .starting,
            detail:
                "the same disk is still in use as \(record.name); if this is a copy of it, delete its path from storage.disks"
        )
    }

    /// Why the pool of an open disk shows that the disk has failed.
    static func failure(of workers: WorkerPool, timeout: Duration) -> DiskFailure? {
        if workers.stallDuration >= timeout {
            let seconds = max(1, timeout.components.seconds)
            return DiskFailure(.hung, detail: "it has not responded for \(seconds) s")
        }
        guard workers.recentErrorCount >= errorLimit else { return nil }
        return workers.lastError.map(failure(after:))
    }

    static func failure(after error: IOError) -> DiskFailure {
        // The disk is not at fault, and its supervisor opens it again.
        if error.isOfProcess { return DiskFailure(.starting, detail: "\(error)") }
        let kind: DiskFailure.Kind =
            error.isReadOnly ? .readOnly : error.isNotFound ? .missing : .errors
        return DiskFailure(kind, detail: "\(error)")
    }

    /// The fault that the state should have for a disk of this daemon.
    ///
    /// - Parameter attachedPaths: Those of all of the daemon's disks in the state.
    static func fault(
        of disk: PeerID, _ attachment: DiskAttachment, given reports: [Report],
        attachedPaths: Set<String>
    ) -> DiskFailure? {
        let own = reports.filter { $0.disk == disk }
        if own.contains(where: { $0.status == .online }) { return nil }
        guard let report = own.first ?? reports.first(where: { $0.path == attachment.path }) else {
            return .unlisted
        }
        if let other = report.disk, other != disk {
            // While disks exchange their mount points, this one is about to appear at another path.
            let mayHaveMoved = reports.contains {
                $0.status == .opening || !attachedPaths.contains($0.path)
            }
            if report.status == .online, !mayHaveMoved { return .replaced }
            return DiskFailure(.foreign, detail: "its path now has another disk, \(other)")
        }
        if case .failed(let failure) = report.status { return failure }
        return attachment.fault ?? starting
    }
}

/// The state and its log are older than these disks.
struct StateRolledBack: Error, CustomStringConvertible {
    static let remedy =
        "run `ingestd recover --from-disks`, as in \"Recover in place\" in the manual"

    let paths: [String]

    var description: String {
        "the state is older than the disks \(paths.joined(separator: ", ")): the data directory "
            + "was rolled back or restored from an older copy, and starting would lose the later "
            + "changes; \(Self.remedy)"
    }
}

extension DiskFailure {
    package static let unlisted = DiskFailure(.missing, detail: "its path is not in storage.disks")
}

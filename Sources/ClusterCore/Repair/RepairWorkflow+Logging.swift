import Logging
import Multiformats
import PeerRuntime
import Pinset

extension RepairWorkflow.Report {
    func record(in monitor: WorkerMonitor, log: Logger) {
        switch self {
        case .started(let job): monitor.setProgress(job.description)
        case .completed(let job, let holder):
            monitor.recordSuccess()
            job.logCompletion(holder: holder, to: log)
        case .failed(let job, let failure):
            monitor.recordFailure(TransferFailure("\(job): \(failure)"))
            log.warning(job.failureMessage, metadata: job.metadata(["error": "\(failure)"]))
        }
    }
}

extension RepairJob {
    fileprivate var failureMessage: Logger.Message {
        switch self {
        case .abort: "cannot abort the upload of a lost server; will retry"
        case .replicate, .adopt, .salvage, .move, .relocate: "shard replication failed; will retry"
        case .rebuild: "fragment repair failed; will retry"
        case .dropDamaged, .dropSurplus: "postponing replica removal"
        case .encode, .decode, .retire: "shard conversion failed; will retry"
        }
    }

    fileprivate func logCompletion(holder: PeerID?, to log: Logger) {
        switch self {
        case .abort(let upload):
            log.notice(
                "released the space of a lost server's upload", metadata: ["upload": "\(upload)"])
        case .replicate, .adopt, .salvage, .move, .relocate, .decode:
            guard let holder else { return }
            log.notice("created a replica", metadata: metadata(["peer": "\(holder)"]))
        case .rebuild: log.notice("rebuilt a fragment", metadata: metadata())
        case .dropDamaged(let copy):
            log.notice("removed a corrupt replica", metadata: metadata(["peer": "\(copy.peer)"]))
        case .dropSurplus(let copy):
            log.debug("removed a surplus replica", metadata: metadata(["peer": "\(copy.peer)"]))
        case .encode(_, let scheme, _):
            log.notice("encoded a shard", metadata: metadata(["erasure": "\(scheme)"]))
        case .retire: log.notice("converted a shard", metadata: metadata())
        }
    }

    fileprivate func metadata(_ others: Logger.Metadata = [:]) -> Logger.Metadata {
        var all = others
        if let shard { all["shard"] = "\(shard)" }
        return all
    }
}

import IngestAPI
import Multiformats
import PeerRuntime

extension HealthModel {
    var recordIssues: [HealthIssue] { unsavedRecordIssues + recordDiskIssues }

    private var recordDiskIssues: [HealthIssue] {
        disks.compactMap { peer, disk in
            guard let errors = disk.recordErrorsByPath,
                let first = errors.min(by: { $0.key < $1.key })
            else { return nil }
            return HealthIssue(
                code: .rootRecordsMissing,
                message: "server \(label(peer)) cannot save root records on "
                    + "\(errors.count.counting("disk")) (\(first.value)), so a recovery from "
                    + "\(errors.keys.sorted().joined(separator: ", ")) may lack versions",
                remedy: "free space there or fix the error; the server retries automatically",
                peers: [peer])
        }
    }

    private var unsavedRecordIssues: [HealthIssue] {
        disks.filter { $0.disk.missingRecordCount > 0 }.map { peer, disk in
            let records = disk.missingRecordCount.counting("root record")
            let cause = disk.recordError.map { " (\($0))" } ?? ""
            return HealthIssue(
                code: .rootRecordsMissing,
                message: "server \(label(peer)) has not saved \(records)\(cause), so its disk "
                    + "cannot be used to rebuild those pins",
                remedy: disk.recordError == nil
                    ? "wait for its root-records worker; `ingest-cli workers` shows the progress"
                    : "free space on its disk or fix the error; the server retries automatically",
                peers: [peer])
        }
    }

    var disks: [(peer: PeerID, disk: DiskStatus)] {
        var found = [(peer: observed.observer, disk: observed.disk)]
        for case (let peer, .reachable(_, let disk?)) in observed.probes {
            found.append((peer, disk))
        }
        return found.sorted { $0.peer < $1.peer }
    }
}

import IngestAPI
import Pinset
import ShardPlanner
import UploadService

/// Says why data survives less than the automatic redundancy promises.
extension HealthModel {
    private static let chooseAgain = "ingest-cli dataset set NAME --copies auto"

    var protectionIssues: [HealthIssue] { growthShortfallIssues + mismatchIssues }

    var protectionNotes: [String] { growthNotes + smallHolderNotes + singleReplicaNotes }

    /// The remedy for under-replicated shards that repair cannot complete.
    var protectionRemedy: String? {
        guard observed.offlineHolders.isEmpty else { return nil }
        return protectionIssues.first(where: \.explainsOthers)?.document.remedy
    }

    private var growthShortfallIssues: [HealthIssue] {
        guard let shortfall = observed.protection.shortfall else { return [] }
        let missing = ByteCountText.text(shortfall.missingByteCount)
        return [
            HealthIssue(
                code: .unprotected,
                message: "about \(missing) of capacity is missing to protect "
                    + "\(shortfall.shardCount.counting("older shard"))",
                remedy:
                    "add disks or delete data; older shards get their redundancy only while the disks "
                    + "stay below \(PinsetState.growthLimitPercent) %, and uploads continue meanwhile. "
                    + "To see the free space, run",
                command: "ingest-cli capacity")
        ]
    }

    /// Also for a restricted token, which may change the policy of its datasets.
    var mismatchIssues: [HealthIssue] {
        observed.protection.mismatches.compactMap { mismatch in
            let (current, choice) = (mismatch.redundancy.phrase, mismatch.choice.phrase)
            var issue = HealthIssue(code: .unprotected, message: "", remedy: "")
            switch mismatch.kind {
            case .outgrown: return nil
            case .oversized(let count):
                let isOnHosts = mismatch.redundancy.scheme != nil && observed.failureDomain == .host
                let unit = isOnHosts ? "server" : "disk"
                issue.message =
                    "\(count.counting(unit)) \(count == 1 ? "remains" : "remain"), too few for "
                    + "\(current) in \(Self.subjects(of: mismatch))"
                issue.remedy =
                    "add \((mismatch.redundancy.targetFileCount - count).counting(unit)), or "
                    + "convert to \(choice) with"
            case .incomparable:
                issue.message =
                    "\(current) in \(Self.subjects(of: mismatch)) survives no server failure"
                issue.remedy =
                    "add disks to the smaller servers, or convert to \(choice), which survives a server "
                    + "but fewer disks or zones, with"
                issue.explainsOthers = false
            }
            issue.command = Self.command(for: mismatch)
            return issue
        }
    }

    var growthNotes: [String] {
        observed.protection.mismatches.filter { $0.kind == .outgrown }.map {
            "\($0.redundancy.phrase) in \(Self.subjects(of: $0)) survives less than "
                + "\($0.choice.phrase) would; the conversion starts after an hour without a change "
                + "of members, or now with `\(Self.command(for: $0))`"
        }
    }

    private var smallHolderNotes: [String] {
        let ignored = observed.protection.ignored.map(\.peer)
        guard !ignored.isEmpty else { return [] }
        let names = byPeer(ignored.compactMap(record)).flatMap { peer, small in
            small.count == observed.holders.count { $0.owner == peer }
                ? [label(peer)] : small.map { label($0.peer) }
        }
        return [
            "the automatic redundancy ignores \(CapacityDocument.list(names.sorted())), with under a "
                + "quarter of the capacity of the next larger disk or server, so data survives less than "
                + "it could; add capacity, or use all of them with "
                + "`ingest-cli dataset set NAME --copies 2`"
        ]
    }

    /// One replica that a user has chosen, or that dates from before cluster version 10.
    private var singleReplicaNotes: [String] {
        let (count, choice) = (observed.roots.singleReplicaCount, observed.protection.choice)
        guard count > 0, observed.holders.count > 1, choice != .unprotected else { return [] }
        let command = choice == nil ? "ingest-cli dataset set NAME --copies 2" : Self.chooseAgain
        return [
            "\(count.counting("root")) with one replica would not survive a disk failure; protect a "
                + "dataset with `\(command)`"
        ]
    }

    private static func subjects(of mismatch: ProtectionSurvey.Mismatch) -> String {
        list(datasets: mismatch.datasetNames, unnamedCount: mismatch.plainPinCount)
    }

    private static func command(for mismatch: ProtectionSurvey.Mismatch) -> String {
        mismatch.datasetNames.isEmpty ? "ingest-cli pin update ROOT --copies auto" : chooseAgain
    }
}

extension Redundancy {
    fileprivate var phrase: String { RedundancyDocument(self).phrase }
}

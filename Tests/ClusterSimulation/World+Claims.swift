import Multiformats
import Pinset
import ShardPlanner

/// Checks that claims are independent, and that exactly the claimed roots are stored.
extension World {
    /// All live and restorable claims.
    var claims: [Claim] { scenario.datasets.flatMap { truth.claims(on: $0.root) } }

    /// - Parameter before: The claims before the command, which may have been refused.
    func checkClaims(after command: Command, isRefused: Bool, since before: [Claim]) {
        for claim in before
        where truth.claim(claim.id) != claim && (isRefused || !mayChange(claim, command)) {
            report("claim \(claim.reference) was changed by \(command)")
        }
        for root in scenario.datasets.map(\.root) {
            let claims = truth.claims(on: root)
            let (isPinned, isStored) = (truth.root(root) != nil, truth.storedRoot(root) != nil)
            if isPinned != claims.contains(where: \.isLive) || isStored == claims.isEmpty {
                report(
                    "root \(root) has \(claims.count) claims; pinned \(isPinned), stored \(isStored)"
                )
            }
        }
        guard !isRefused, case .commitUpload(let upload, let commit) = command else { return }
        let claims = truth.claims(on: commit.root).filter(\.isLive)
        if !claims.contains(where: { isRepeated($0, by: truth.upload(upload)?.options) }) {
            report("upload \(upload) was committed without a claim of its name and owner")
        }
        if claims.contains(where: { $0.options.policy != claims[0].options.policy }) {
            count(.rootWithSeveralPolicies)
        }
    }

    /// What a root's shards must satisfy: the policy of each claim, not their combination.
    func policies(of root: RootRecord) -> [AllocationPolicy] {
        truth.claims(on: root.root).map(\.options.policy)
    }

    /// A tagged version cannot be removed.
    func removeTags() {
        for version in claims.compactMap(\.version) {
            for tag in version.tags {
                anyPeer()?.perform(.catalog(.removeTag(version.dataset, tag))) { _ in }
            }
        }
    }

    private func mayChange(_ claim: Claim, _ command: Command) -> Bool {
        // Only removing its tag can end the protection of a tagged version.
        if claim.isTagged, truth.claim(claim.id)?.isLive != true { return false }
        switch command {
        case .unpin(let root), .removeRoot(let root, _), .restoreRoot(let root),
            .updatePin(let root, _, _):
            return claim.root == root
        case .expirePins(let time): return claim.deadline.map { $0 <= time } ?? false
        case .commitUpload(let upload, let commit):
            return claim.root == commit.root && isRepeated(claim, by: truth.upload(upload)?.options)
        case .catalog(let command): return isAddressed(claim, by: command)
        default: return false
        }
    }

    private func isAddressed(_ claim: Claim, by command: CatalogCommand) -> Bool {
        switch command {
        case .claimRoot(let root, let options, _):
            claim.root == root && isRepeated(claim, by: options)
        case .updateClaims(let ids, _, _), .removeClaims(let ids, _, _), .restoreClaims(let ids):
            ids.contains(claim.id)
        case .addTag(let id, _): claim.id == id
        case .adaptRedundancy: claim.options.policy.redundancy.isAutomatic
        case .removeTag(let dataset, _), .changeDataset(let dataset, _),
            .renameDataset(let dataset, _), .transferDataset(let dataset, _),
            .removeDataset(let dataset, _):
            claim.version?.dataset == dataset
        default: false
        }
    }

    private func isRepeated(_ claim: Claim, by add: UploadOptions?) -> Bool {
        claim.options.name == add?.name && claim.owner == add?.owner
    }
}

import Multiformats

extension PinsetState {
    /// The invariants of claims, datasets and owners that do not hold.
    func catalogFindings() -> [String] {
        guard rules.hasClaims else {
            // A recovery reserves IDs at any cluster version, so `lastID` proves nothing.
            let isEmpty = catalog.claims.isEmpty && catalog.datasets.isEmpty
            return isEmpty ? [] : ["claims exist before cluster version 3"]
        }
        let stored = Array(roots.values) + removedRoots.values.map(\.record)
        var findings = stored.compactMap(finding(forRoot:))
        if Set(stored.map(\.root)).count != stored.count {
            findings.append("a root has several records")
        }
        findings += catalog.claims.values.compactMap(finding(forClaim:))
        findings += catalog.datasets.values.compactMap(finding(forDataset:))
        for token in tokens.values where token.owner != ownerID(ofToken: token.id) {
            findings.append("token \(token.id) has the wrong owner")
        }
        return findings.sorted()
    }

    private func finding(forRoot root: RootRecord) -> String? {
        let claims = claims(on: root.root)
        var expected = root
        expected.summarize(claims)
        guard !claims.isEmpty, claims.contains(where: \.isLive) == (roots[root.root] != nil),
            expected == root
        else { return "root \(root.root) does not match its claims" }
        return nil
    }

    private func finding(forClaim claim: Claim) -> String? {
        if storedRoot(claim.root) == nil { return "\(claim.reference) has no stored root" }
        if claim.isTagged, claim.deadline != nil { return "tagged \(claim.reference) can expire" }
        if let end = claim.lockedUntil, !claim.isLive || claim.deadline ?? end < end {
            return "locked \(claim.reference) can be deleted"
        }
        let dataset = dataset(of: claim)
        guard (claim.version == nil) == claim.options.name.isEmpty,
            claim.version == nil
                || dataset?.name == claim.options.name && dataset?.owner == claim.owner
        else { return "\(claim.reference) does not match its dataset" }
        return nil
    }

    private func finding(forDataset dataset: Dataset) -> String? {
        let numbers = allVersions(of: dataset.id).sorted { $0.isNewer(than: $1) }
            .compactMap(\.version?.number)
        guard zip(numbers, numbers.dropFirst()).allSatisfy({ $0 > $1 }),
            numbers.first ?? 0 <= dataset.lastNumber
        else { return "the versions of dataset '\(dataset.name)' are out of order" }
        guard datasets(named: dataset.name).count(where: { $0.owner == dataset.owner }) == 1 else {
            return "an owner has two datasets named '\(dataset.name)'"
        }
        return nil
    }
}

import Pinset

/// Joins descriptions of datasets and their versions. Whatever was added earlier takes precedence.
///
/// A dataset or version that loses a conflict moves to `NAME.recovered`. Appending it to the dataset
/// instead would make old content the newest version.
struct DatasetRecovery {
    /// Different clusters use the same IDs, but not in the same millisecond.
    struct Origin: Hashable {
        let id: DatasetID
        let createdAt: LogTime

        init(_ dataset: Dataset) { (id, createdAt) = (dataset.id, dataset.createdAt) }
    }

    private struct Address: Hashable {
        let name: String
        let owner: String?
    }

    private(set) var conflicts: [RecoveryConflict] = []
    private var datasets: [DatasetID: Dataset] = [:]
    private var byOrigin: [Origin: (id: DatasetID, name: String)] = [:]
    private var byAddress: [Address: DatasetID] = [:]
    private var versions: [DatasetID: [Int: Claim]] = [:]
    /// The tagged versions, in the order in which they were added.
    private var tagged: [(dataset: DatasetID, number: Int)] = []
    /// The lowest number in each dataset, with the epoch that gave it to a version.
    private var lowest: [DatasetID: (number: Int, epoch: Int)] = [:]
    /// When the newest description of each dataset was current.
    private var savedAt: [DatasetID: LogTime] = [:]
    /// The dataset that takes the displaced versions of another.
    private var overflow: [DatasetID: DatasetID] = [:]
    private var lastID: Int

    /// - Parameter lastID: No saved claim or dataset has a higher ID or rank.
    init(lastID: Int) { self.lastID = lastID }

    var catalog: SavedCatalog {
        var catalog = SavedCatalog()
        for (id, dataset) in datasets.sorted(by: { $0.key < $1.key }) {
            catalog.datasets.append(dataset)
            var rank = Int.max
            for (_, var claim) in (versions[id] ?? [:]).sorted(by: { $0.key > $1.key }) {
                rank = min(rank, claim.rank)
                claim.rank = rank
                catalog.claims.append(claim)
            }
        }
        return catalog
    }

    mutating func makeID() -> Int {
        lastID += 1
        return lastID
    }

    func contains(name: String, owner: String?) -> Bool {
        byAddress[Address(name: name, owner: owner)] != nil
    }

    /// The ID of a dataset that has been added.
    func id(of saved: Dataset) -> DatasetID? { byOrigin[Origin(saved)]?.id }

    mutating func add(_ saved: Dataset, savedAt time: LogTime) {
        if let known = byOrigin[Origin(saved)], let dataset = datasets[known.id] {
            datasets[known.id]?.lastNumber = max(dataset.lastNumber, saved.lastNumber)
            if saved.name != known.name {
                conflicts.append(.renamed(from: saved.name, to: known.name))
            }
            return
        }
        var dataset = saved
        if datasets[saved.id] != nil { dataset.id = DatasetID(rawValue: makeID()) }
        dataset.name = freeName(for: saved.name, owner: saved.owner)
        if dataset.name != saved.name {
            conflicts.append(.nameTaken(saved.name, movedTo: dataset.name))
        }
        insert(dataset)
        byOrigin[Origin(saved)] = (dataset.id, saved.name)
        savedAt[dataset.id] = time
    }

    /// Adds a version of a dataset that has been added.
    mutating func add(_ claim: Claim, of origin: Origin) {
        guard let id = byOrigin[origin]?.id, let number = claim.version?.number else {
            preconditionFailure("a saved version comes with its dataset")
        }
        // A version that a later epoch did not know must not hide those that it has added.
        let epoch = LogIndex(rawValue: UInt64(claim.rank)).epoch
        let isDisplaced = lowest[id].map { $0.number < number && $0.epoch > epoch } ?? false
        if lowest[id].map({ number < $0.number }) ?? true { lowest[id] = (number, epoch) }
        place(claim, in: id, as: number, isDisplaced: isDisplaced)
    }

    /// Leaves each tag on the version that got it last. A version that another epoch has tagged keeps
    /// its protection under the name `TAG.recovered`.
    mutating func resolveTags() {
        let claims = tagged.compactMap { versions[$0.dataset]?[$0.number] }
        var holders: [DatasetID: [String: LogIndex]] = [:]
        for var claim in claims.sorted(by: { $0.lastTagChange > $1.lastTagChange }) {
            guard let version = claim.version else { continue }
            var tags: Set<String> = []
            for tag in version.tags {
                guard let winner = holders[version.dataset]?[tag] else {
                    tags.insert(tag)
                    continue
                }
                var substitute: String?
                defer {
                    conflicts.append(
                        .tagTaken(tag, removedFrom: claim.reference, keptAs: substitute))
                }
                guard winner.epoch != claim.lastTagChange.epoch, !claim.lastTagChange.isFirstOfEpoch
                else { continue }
                let taken = Set(
                    claims.filter { $0.version?.dataset == version.dataset }.flatMap {
                        $0.version?.tags ?? []
                    })
                let stem = String(tag.prefix(VersionTag.byteLimit - 14)) + ".recovered"
                let names = (1...).lazy.map { $0 == 1 ? stem : "\(stem).\($0)" }
                substitute = names.first {
                    !taken.contains($0) && holders[version.dataset]?[$0] == nil
                }
                if let substitute { tags.insert(substitute) }
            }
            for tag in tags { holders[version.dataset, default: [:]][tag] = claim.lastTagChange }
            claim.version?.tags = tags.sorted()
            versions[version.dataset]?[version.number] = claim
        }
    }

    /// Makes a version of a named pin that was saved without a claim. Older pins come first.
    ///
    /// - Parameter isMigrated: The pin is known to predate cluster version 3, whose activation gave
    ///   such pins the lowest numbers.
    mutating func add(unnumbered original: Claim, request: ClaimRequest?, isMigrated: Bool) {
        var claim = original
        let address = Address(name: claim.options.name, owner: claim.owner)
        let id = byAddress[address] ?? makeDataset(for: claim)
        guard var dataset = datasets[id] else { preconditionFailure("an address has a dataset") }
        let number = request?.number ?? freeNumber(for: claim, in: dataset, isMigrated: isMigrated)
        let isOutdated =
            request?.number == nil && number > dataset.lastNumber && savedAt[id] != nil
            && versions[id]?.values.contains { $0.createdAt > claim.createdAt } == true
        if savedAt[id] == nil, claim.isLive {
            datasets[id]?.policy = DatasetPolicy(continuing: claim.options)
        }
        claim.join(&dataset, as: number)
        if let request {
            claim.author = request.author
            claim.createdAt = min(request.createdAt ?? claim.createdAt, claim.createdAt)
            claim.version?.message = request.message
            claim.version?.batch = request.batch
            claim.version?.cidOptions = request.cidOptions
        }
        place(claim, in: id, as: number, isDisplaced: isOutdated)
    }

    private func freeNumber(for claim: Claim, in dataset: Dataset, isMigrated: Bool) -> Int {
        guard let saved = savedAt[dataset.id], isMigrated || claim.createdAt < saved else {
            return dataset.lastNumber + 1
        }
        let taken = versions[dataset.id] ?? [:]
        let earlier = isMigrated ? [:] : taken.filter { $0.value.createdAt <= claim.createdAt }
        var number = (earlier.keys.max() ?? 0) + 1
        while taken[number] != nil { number += 1 }
        return number
    }

    private mutating func place(
        _ original: Claim, in home: DatasetID, as number: Int, isDisplaced: Bool = false
    ) {
        var (claim, id) = (original, home)
        while versions[id]?[number] != nil || isDisplaced && id == home {
            claim.options.name = datasets[home]?.name ?? claim.options.name
            claim.options.owner = datasets[home]?.owner
            let next = overflow[id] ?? makeDataset(for: claim)
            overflow[id] = next
            id = next
        }
        guard var dataset = datasets[id] else { preconditionFailure("an ID has a dataset") }
        let wanted = "\(datasets[home]?.name ?? dataset.name)@\(number)"
        claim.join(&dataset, as: number)
        if claim.isLive { dataset.isRemoved = false }
        if id != home { conflicts.append(.numberTaken(wanted, movedTo: claim.reference)) }
        if claim.isTagged { tagged.append((id, number)) }
        datasets[id] = dataset
        versions[id, default: [:]][number] = claim
    }

    private mutating func makeDataset(for claim: Claim) -> DatasetID {
        var dataset = Dataset(DatasetID(rawValue: makeID()), for: claim)
        dataset.name = freeName(for: dataset.name, owner: dataset.owner)
        insert(dataset)
        return dataset.id
    }

    private mutating func insert(_ dataset: Dataset) {
        datasets[dataset.id] = dataset
        byAddress[Address(name: dataset.name, owner: dataset.owner)] = dataset.id
    }

    private func freeName(for name: String, owner: String?) -> String {
        // A name has at most 255 code points.
        let stem = String(name.unicodeScalars.prefix(235)) + ".recovered"
        var (candidate, attempt) = (name, 0)
        while contains(name: candidate, owner: owner) {
            attempt += 1
            candidate = attempt == 1 ? stem : "\(stem).\(attempt)"
        }
        return candidate
    }
}

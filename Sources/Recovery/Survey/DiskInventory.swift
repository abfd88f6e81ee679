import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// The holders and shard files of all surveyed servers, for a rebuild that leaves them in place.
struct DiskInventory {
    private struct Holder {
        let id: PeerID
        let storageID: StorageID
        let files: [FoundFile]
    }

    /// The commands that add the servers and their disks to an empty state.
    let membership: [Command]
    /// For each shard with a replica or enough fragments, how many files must be lost to lose it.
    private(set) var strengths: [CID: Int] = [:]
    private(set) var lastGeneration = 0
    private let all: [Holder]
    /// The positions in `all` of each shard's files.
    private var places: [CID: [(holder: Int32, file: Int32)]] = [:]

    init(_ surveys: [ServerSurvey]) {
        membership = surveys.flatMap(\.membership)
        all = surveys.flatMap { survey in
            survey.holders.map {
                Holder(id: $0.id, storageID: $0.storageID, files: survey.files[$0.id] ?? [])
            }
        }
        for (index, holder) in all.enumerated() {
            for (number, file) in holder.files.enumerated() {
                places[file.position?.shard ?? file.cid, default: []].append(
                    (Int32(index), Int32(number)))
                lastGeneration = max(lastGeneration, file.generation)
            }
        }
        for (shard, found) in places {
            let files = found.map { all[Int($0.holder)].files[Int($0.file)] }
            let codings = Dictionary(grouping: files.compactMap(\.position), by: \.code)
            let strength = codings.map { Set($1.map(\.number)).count - $0.scheme.dataCount + 1 }
                .reduce(files.count { $0.position == nil }, max)
            if strength > 0 { strengths[shard] = strength }
        }
    }

    var holders: [PeerID] { all.map(\.id) }

    func copies(on holder: PeerID) -> Set<ShardCopyID> {
        Set(
            all.filter { $0.id == holder }.flatMap(\.files).map {
                ShardCopyID(shard: $0.cid, generation: $0.generation)
            })
    }

    /// A fragment that no disk has gets a placeholder.
    func files(of shard: ShardDescription) -> FoundShard {
        var result = FoundShard()
        var codings: [FragmentCode: [[(cid: CID, receipt: Receipt)]]] = [:]
        for place in places[shard.cid] ?? [] {
            let holder = all[Int(place.holder)]
            let file = holder.files[Int(place.file)]
            let description = file.position.map {
                ShardDescription(fragment: file.cid, of: shard, $0.code)
            }
            let receipt = Receipt(
                peer: holder.id, storageID: holder.storageID, generation: file.generation,
                fileByteCount: (description ?? shard).fileByteCount)
            guard let position = file.position else {
                result.replicas.append(receipt)
                continue
            }
            let empty = [[(cid: CID, receipt: Receipt)]](
                repeating: [], count: position.scheme.fragmentCount)
            codings[position.code, default: empty][position.number].append((file.cid, receipt))
        }
        // The rest of a conversion is of no use beside a readable form.
        result.codings = codings.filter { code, files in
            files.count { !$0.isEmpty } >= code.scheme.dataCount || strengths[shard.cid] == nil
        }.sorted { "\($0.key)" < "\($1.key)" }.map { coding($0.key, of: shard, $0.value) }
        return result
    }

    /// The state allows a holder one fragment of a coding, and a disk may have several.
    private func coding(
        _ code: FragmentCode, of shard: ShardDescription,
        _ files: [[(cid: CID, receipt: Receipt)]]
    ) -> FoundShard.Coding {
        let names = files.enumerated().map { number, found in
            found.first?.cid ?? FragmentPosition(of: shard.cid, code, number: number).placeholder
        }
        var receipts = zip(files, names).map { found, name in
            found.filter { $0.cid == name }.map(\.receipt)
        }
        let numbers = Self.assign(receipts.map { $0.map(\.peer) })
        for number in receipts.indices { receipts[number].removeAll { numbers[$0.peer] != number } }
        return FoundShard.Coding(
            code: code,
            fragments: names.map { ShardDescription(fragment: $0, of: shard, code) },
            receipts: receipts)
    }

    /// Chooses each holder's fragment so that the most fragments have a holder: a maximum bipartite
    /// matching by augmenting paths.
    ///
    /// - Parameter holders: By fragment number.
    private static func assign(_ holders: [[PeerID]]) -> [PeerID: Int] {
        var numbers: [PeerID: Int] = [:]
        var visited: Set<PeerID> = []
        func place(_ number: Int) -> Bool {
            for holder in holders[number] where visited.insert(holder).inserted {
                guard numbers[holder].map(place) ?? true else { continue }
                numbers[holder] = number
                return true
            }
            return false
        }
        for number in holders.indices {
            visited = []
            _ = place(number)
        }
        for (number, all) in holders.enumerated() {
            for holder in all where numbers[holder] == nil { numbers[holder] = number }
        }
        return numbers
    }
}

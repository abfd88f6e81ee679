import IngestAPI
import Multiformats
import Pinset

extension PinsetState {
    /// What holders store and what their removal would cost, as a predicate for a sentence about
    /// them; `nil` if nothing needs them.
    func lossText(removing holders: Set<PeerID>) -> String? {
        let lost = names(ofRoots: roots(lostWithout: holders))
        let drafts = drafts(lostWithout: holders).map(label(of:))
        // A shard that is wanted everywhere can be spare although no other holder has it.
        if lost.isEmpty, drafts.isEmpty, areSpare(holders) { return nil }
        let files = holders.map(fileCounts(on:))
        let fragments = files.reduce(0) { $0 + $1.fragments }
        let held =
            files.reduce(0) { $0 + $1.replicas }.counting("replica")
            + (fragments > 0 ? " and \(fragments.counting("fragment"))" : "")
        var data: [String] = []
        if !lost.isEmpty {
            let named = lost.map { NamedRoot(cid: $0.key.description, name: $0.value) }.sorted()
            data.append("\(lost.count.counting("root")): \(NamedRoot.list(named, limit: 100))")
        }
        if !drafts.isEmpty { data.append(DraftSurvey.text(drafts, limit: 100)) }
        let endangered = holders.filter { withDisks([$0]).isSubset(of: holders) }
            .flatMap { roots(unreadableWithout: $0) }
        let risk =
            endangered.isEmpty
            ? ""
            : ", and lose data of \(Set(endangered).count.counting("root")) unless the other servers "
                + "or disks that are down return"
        let loss =
            data.isEmpty
            ? "leave shards under-replicated" + risk
            : "lose data of " + data.joined(separator: ", and of ")
        return "holds \(held), and removing it would \(loss)"
    }
}

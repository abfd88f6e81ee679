import Multiformats
import ShardPlanner

/// Seals the last shard of an upload, and saves the commands that would follow (RFC 0031).
///
/// The command is refused only if the seal is. If its completion is refused, the upload stays open
/// and sealed, and the coordinator proposes that completion by itself to learn the reason.
package struct FinalSeal: Equatable, Sendable {
    package enum Files: Equatable, Sendable {
        case replicas(ShardDescription, receipts: [Receipt])
        case fragments(CodedShard)
    }

    /// A command that ends the upload.
    package enum Completion: Equatable, Sendable {
        case write(DraftCommit, after: DraftPosition?)
        case index(UploadID, layout: UploadID, shardCount: Int)
        /// Of an edit. Needs cluster version 10.
        case commit(RootCommit)

        package var command: Command {
            switch self {
            case .write(let commit, let position): .catalog(.writeDraft(commit, after: position))
            case .index(let id, let layout, let count):
                .attachIndex(id, layout: layout, shardCount: count, descriptor: [])
            case .commit(let root): .commitUpload(root.upload, root.commit)
            }
        }
    }

    /// What follows the seal, in this order.
    package struct Sequel: Equatable, Sendable {
        /// Replaces the options of a spare upload.
        package var options: UploadOptions?
        package var completion: Completion?
        /// Is opened with the same policy, unless space is short.
        package var successor: SpareUpload?

        package init(
            options: UploadOptions? = nil, completion: Completion? = nil,
            successor: SpareUpload? = nil
        ) {
            self.options = options
            self.completion = completion
            self.successor = successor
        }
    }

    package var upload: UploadID
    package var number: Int
    package var files: Files
    package var sequel: Sequel

    package init(_ upload: UploadID, number: Int, _ files: Files, then sequel: Sequel) {
        self.upload = upload
        self.number = number
        self.files = files
        self.sequel = sequel
    }

    /// The command that only seals.
    package var plainCommand: Command {
        switch files {
        case .replicas(let shard, let receipts):
            .sealShard(upload, number: number, shard, receipts: receipts)
        case .fragments(let coded): .sealFragments(upload, number: number, coded)
        }
    }

    package var command: Command {
        sequel == Sequel() ? plainCommand : .catalog(.sealLastShard(self))
    }

    var requiredVersion: Int { max(plainCommand.requiredVersion, sequelVersion) }

    private var sequelVersion: Int {
        if case .commit = sequel.completion { return KeyedRequest.requiredVersion }
        if sequel.options?.base != nil { return KeyedRequest.requiredVersion }
        return max(4, sequel.completion?.command.requiredVersion ?? 4)
    }
}

extension PinsetState {
    mutating func sealLastShard(_ seal: FinalSeal) throws(Refusal) -> Outcome {
        let (upload, sequel) = (try openRecord(seal.upload), seal.sequel)
        if let options = sequel.options { try checkAdoption(of: upload, with: options) }
        // A placement is replayed from the state before its command.
        let reservation = sequel.successor.flatMap { place($0, like: upload.options) }
        let outcome: Outcome
        switch seal.files {
        case .replicas(let shard, let receipts):
            outcome = try sealShard(upload.id, number: seal.number, shard, receipts: receipts)
        case .fragments(let coded):
            outcome = try sealFragments(upload.id, number: seal.number, coded)
        }
        regroup()
        if let options = sequel.options { adopt(upload.id, with: options) }
        // The coordinator sees that the upload is still open.
        if let completion = sequel.completion { try? complete(with: completion) }
        if let spare = sequel.successor, let reservation, !isInUse(spare.id) {
            insertUpload(spare.id, spareOptions(following: upload.options))
            _ = reserve(reservation)
        }
        return outcome
    }

    private mutating func complete(with completion: FinalSeal.Completion) throws(Refusal) {
        switch completion {
        case .write(let commit, let position): try writeDraft(commit, after: position)
        case .index(let id, let layout, let count):
            _ = try attachIndex(
                IndexRecord(upload: id, descriptor: []), to: layout, shardCount: count)
        case .commit(let root): try commitAll([root])
        }
    }
}

import Multiformats
import ShardPlanner

/// Why a command changed nothing, with the numbers and what to do.
package enum Refusal: Error, Equatable, Sendable, CustomStringConvertible {
    case requestTooOld(proposerIndex: LogIndex, rememberedFrom: LogIndex)
    case alreadyApplied(logIndex: LogIndex)
    case unknownPeer(PeerID)
    case storageDiffers(PeerID, known: StorageID, given: StorageID)
    case peerHoldsShards(PeerID, copies: Int, reservedByteCount: Int)
    case uploadExists(UploadID)
    case unknownUpload(UploadID)
    case uploadEnded(UploadID, committed: Bool)
    case uploadRenewed(UploadID, renewals: Int)
    case noSpace(AllocationShortfall)
    case tooLittleRoom(neededByteCount: Int, copies: Int, freeByteCount: Int)
    /// See `ClaimRequest.refusesWeakerPlacement`.
    case weakerPlacement
    case noSpaceToExtend(PeerID, neededByteCount: Int, freeByteCount: Int)
    case shardNumber(given: Int, expected: Int)
    case unknownShard(UploadID, number: Int)
    case shardAlreadySealed(UploadID, number: Int)
    case shardInUpload(CID, number: Int)
    case shardLargerThanReserved(fileByteCount: Int, reservedByteCount: Int)
    case shardDiffers(CID)
    case receiptFromStranger(PeerID)
    case receiptTwice(PeerID)
    case receiptOutdated(PeerID, generation: Int, droppedGeneration: Int)
    case receiptSize(PeerID, fileByteCount: Int, expected: Int)
    case tooFewReceipts(found: Int, required: Int)
    case uploadIncomplete(unsealedNumber: Int, shardCount: Int)
    case tooManyShards(sealed: Int, shardCount: Int)
    case tooFewCopies(number: Int, found: Int, required: Int)
    case clusterDAGDiffers(computed: CID, given: CID)
    case notPinned(CID)
    case badArgument(String)
    case lifetimeNeedsAdmin(CID)
    case notSoleOwner(CID)
    case tooFewEligiblePeers(found: Int, required: Int)
    case tooFewHosts(found: Int, required: Int)
    case tooFewDisks(found: Int, required: Int)
    case baseUnavailable(UploadID)
    case shardNotReusable(CID)
    case compactionOutdated
    case catalog(CatalogRefusal)

    package var description: String {
        switch self {
        case .requestTooOld(let proposer, let from):
            "the request dates from log index \(proposer), but outcomes are only kept from index "
                + "\(from); check whether it took effect before retrying"
        case .alreadyApplied(let index): "log index \(index) was already applied"
        // `Problem.namingDisks` relies on the wording "peer ID" in all messages.
        case .unknownPeer(let peer): "server \(peer) is not a member of the cluster"
        case .storageDiffers(let peer, let known, let given):
            "server \(peer) is registered with storage \(known), but this is storage \(given); restore "
                + "the original data directory, or discard its replicas with --replace-storage"
        case .peerHoldsShards(let peer, let copies, let reserved):
            "server \(peer) still has shards (\(copies)) or reserved bytes (\(reserved)); drain it "
                + "first, or accept the loss of its replicas"
        case .noSpace, .tooLittleRoom, .noSpaceToExtend, .weakerPlacement: spaceDescription
        case .uploadExists, .unknownUpload, .uploadEnded, .uploadRenewed: uploadDescription
        case .receiptFromStranger, .receiptTwice, .receiptOutdated, .receiptSize, .tooFewReceipts:
            receiptDescription
        case .notPinned(let cid): "\(cid) is not a pinned root"
        case .badArgument(let reason): Self.displayText(ofStored: reason)
        case .lifetimeNeedsAdmin(let root):
            "only an admin token, or its owner's token with the manage scope, can shorten the "
                + "lifetime of \(root)"
        case .notSoleOwner(let root):
            "this token is not the sole owner of \(root), so it can only add replicas or "
                + "extend the lifetime; use an admin token for other changes"
        case .tooFewEligiblePeers(let found, let required):
            "\(required) replicas need \(required) servers, but this pin can use only \(found); "
                + "add servers, extend its allocations or lower the replication factor"
        case .tooFewHosts(let found, let required):
            "\(required) fragments need \(required) distinct hosts, found \(found); add servers on "
                + "other hosts, extend the allocations, or choose a redundancy that fits with "
                + "--copies auto"
        case .tooFewDisks(let found, let required):
            "\(required) fragments need \(required) disks, found \(found); add disks, extend the "
                + "allocations, or choose a redundancy that fits with --copies auto"
        case .baseUnavailable:
            "the base was removed or compacted before the upload started; retry the upload"
        case .shardNotReusable(let shard):
            "shard \(shard) is lost or not part of the base; repeat the upload to store its blocks"
        case .compactionOutdated:
            "a pin or upload that uses the compacted shards has changed; run the compaction again"
        case .catalog(let refusal): refusal.description
        default: shardDescription
        }
    }

    /// The reason of a `badArgument` is stored with the outcome and covered by the state digest, so
    /// released reasons keep their spelling in the state and are only reworded for display.
    private static func displayText(ofStored reason: String) -> String {
        let rewordings: KeyValuePairs = [
            "makes no sense": "is invalid",
            "are not negative": "must not be negative",
            "no other copy of shard": "no other replica of shard",
            "is good; this one may still help": "is intact; the corrupt one is kept for repair",
            "needs all the copies that it has": "has no surplus replica",
            "a shard has at least": "a shard must have at least",
            ", there were only": ", but the latest generation is",
            "a token has a scope, and": "a token needs a scope and",
            "already; make another one": "with the same ID; create another token",
            "and no more fit; take some back": "which is the limit; revoke unused tokens",
        ]
        return rewordings.reduce(reason) { $0.replacing($1.key, with: $1.value) }
    }

    package var isForLackOfSpace: Bool {
        switch self {
        case .noSpace, .tooLittleRoom, .noSpaceToExtend, .weakerPlacement: true
        default: false
        }
    }

    private var spaceDescription: String {
        switch self {
        case .noSpace(let shortfall):
            AllocationError.tooFewPeersWithRoom(shortfall).description
        case .tooLittleRoom(let needed, let copies, let free):
            AllocationError.tooLittleRoom(
                neededByteCount: needed, copies: copies, freeByteCount: free
            ).description
        case .noSpaceToExtend(let peer, let needed, let free):
            "server \(peer) has \(ByteCountText.text(free)) free, but the shard needs "
                + "\(ByteCountText.text(needed)) more; delete data, or add a server or a disk"
        case .weakerPlacement:
            "for lack of space, the data would not survive the loss of a server or zone; delete "
                + "data or add disks where `ingest-cli capacity` shows the limit, or accept the risk "
                + "by turning off cluster.refuse-weaker-placement"
        default: preconditionFailure("no refusal for space")
        }
    }

    private var uploadDescription: String {
        switch self {
        case .uploadExists(let id): "upload \(id) already exists; use a different ID"
        case .unknownUpload(let id): "upload \(id) was not found; its record may have expired"
        case .uploadEnded(let id, let committed):
            "upload \(id) was already \(committed ? "committed" : "aborted"); start a new upload"
        case .uploadRenewed(let id, let renewals):
            "upload \(id) is still in progress (renewed \(renewals) times)"
        default: preconditionFailure("no refusal for an upload")
        }
    }

    private var receiptDescription: String {
        switch self {
        case .receiptFromStranger(let peer):
            "server \(peer) is not allocated to this shard; send the shard to its allocated servers"
        case .receiptTwice(let peer): "server \(peer) returned more than one receipt"
        case .receiptOutdated(let peer, let generation, let dropped):
            "the receipt from server \(peer) has generation \(generation), but that replica was "
                + "deleted at generation \(dropped); resend the shard"
        case .receiptSize(let peer, let count, let expected):
            "server \(peer) stored \(count) of the shard's \(expected) bytes; resend the shard"
        case .tooFewReceipts(let found, let required):
            "only \(found) of \(required) required shard files are stored; send the shard to more servers"
        default: preconditionFailure("no refusal for a receipt")
        }
    }

    private var shardDescription: String {
        switch self {
        case .shardNumber(let given, let expected):
            "shard \(given) cannot be reserved; the next shard number is \(expected)"
        case .unknownShard(let id, let number):
            "upload \(id) has no shard \(number); reserve it first"
        case .shardAlreadySealed(let id, let number):
            "shard \(number) of upload \(id) is already sealed"
        case .shardInUpload(let cid, let number):
            "shard \(cid) is already number \(number) of the same upload"
        case .shardLargerThanReserved(let file, let reserved):
            "the shard has \(file) bytes, but only \(reserved) are reserved; extend the reservation first"
        case .shardDiffers(let cid):
            "shard \(cid) already exists with a different block count, size or depth"
        case .uploadIncomplete(let number, let count):
            "shard \(number) of \(count) is not sealed; seal it before the commit"
        case .tooManyShards(let sealed, let count):
            "\(sealed) shards are sealed, but the commit lists \(count)"
        case .tooFewCopies(let number, let found, let required):
            "shard \(number) has a redundancy of only \(found) instead of \(required); repeat the upload"
        case .clusterDAGDiffers(let computed, let given):
            "the cluster DAG of these shards is \(computed), not \(given)"
        default: preconditionFailure("no refusal for a shard")
        }
    }
}

import ClusterCore
import HTTPTypes
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import NIOCore
import NIOHTTP1
import NIOSSL
import PeerRuntime
import PeerTransport
import Pinset
import PosixIO
import ReplicatedLog
import ShardPlanner
import ShardReading
import ShardStorage
import Unpacking
import UploadService

/// An error as the API tells it: a stable code for programs, and a sentence for people that says what,
/// where, why and what to do.
package struct Problem: Error, Sendable {
    package let code: ErrorCode
    package var message: String
    package var retryAfterSeconds: Int?
    /// How many bytes there are, when the range asked for is outside of them.
    package var rangeByteCount: Int?
    /// What `Allow` says.
    package var allowedMethods: String?
    /// Where the upload stands, and where the client believes it to stand.
    var uploadOffsets: (expected: Int, provided: Int)?
    /// The upload that it is about, where the client may not know that.
    var upload: UploadID?
    /// The value of `Accept-Encoding`.
    var acceptedEncodings: String?
    /// The write may have taken effect despite the error.
    var mayBeApplied = false
    /// Takes the place of the code's status.
    var replacedStatus: Int?

    package init(
        _ code: ErrorCode, _ message: String, retryAfterSeconds: Int? = nil,
        rangeByteCount: Int? = nil
    ) {
        self.code = code
        self.message = message
        self.retryAfterSeconds = retryAfterSeconds
        self.rangeByteCount = rangeByteCount
    }

    package var status: HTTPResponse.Status { .init(code: replacedStatus ?? code.status) }

    package init(afterPossibleCommit error: any Error) {
        self.init(error)
        mayBeApplied = true
    }

    /// The one place where errors become answers.
    package init(_ error: any Error) {
        switch error {
        case let problem as Problem: self = problem
        case let error as any CodedError:
            self.init(
                error.errorCode, error.description, retryAfterSeconds: error.retryAfterSeconds)
            uploadOffsets = error.offsets
        case is UnpackError, ArchiveContentError.notOneTar: self.init(.badArchive, "\(error)")
        case let error as GzipError: self.init(.badEncoding, "\(error)")
        case is ArchiveContentError, is CARError: self.init(.badCAR, "\(error)")
        case CARImportError.codecWithUnknownLinks(let cid) where cid.isEnvelope:
            self.init(
                .badCAR,
                "the CAR is a compressed shard; reassemble it first with "
                    + "`ingestd reassemble FILE -o plain.car`")
        case let error as CARImportError: self.init(error)
        case let error as ImportError: self.init(error)
        case is PackingError, is ImportPipelineError: self.init(.blockTooLarge, "\(error)")
        case is HashError, is ListNodeError, is AllocationPolicyError:
            self.init(.badParameter, "\(error)")
        case let error as CIDError: self.init(.badCID, "\(error)")
        case let error as PeerIDError: self.init(.badPeerID, "\(error)")
        case let error as CommandRefused: self.init(error.refusal)
        case let error as BlockReadError: self.init(error)
        case let error as PathResolutionError: self.init(error)
        case let error as DAGReadError: self.init(.badRequest, "\(error)")
        case let error as EntityBytesError: self.init(.badParameter, "\(error)")
        case let error as PosixIO.IOError: self.init(error)
        case let error as LogError: self.init(.unavailable, "\(error)")
        case let error as SpoolFull: self.init(.noSpace, "\(error)")
        case let error as AllocationError: self.init(.noSpace, "\(error)")
        case let error as BlockUnavailable: self.init(.unavailable, "\(error)")
        case let error as BlockDamaged: self.init(.internalError, "\(error)")
        case let error as ShardDeliveryError: self.init(.unavailable, "\(error)")
        case let error as PeerError: self.init(.unavailable, "\(error)", retryAfterSeconds: 5)
        case let error as ShardIntakeError: self.init(.conflict, "\(error)")
        case let error as UploadInterrupted: self.init(.bodyCut, "\(error)")
        case is InvalidReadMessage: self.init(.badRequest, "\(error)")
        case _ where BlockCodec.isUnavailable(error): self.init(.compressionUnavailable, "\(error)")
        case is UpgradeRequired: self.init(.upgradeRequired, "\(error)")
        case is HistoryInUse: self.init(.unavailable, "\(error)", retryAfterSeconds: 1)
        case is StateReplayError: self.init(.notFound, "\(error)")
        case is UploadJournalError, is ImportRecordError:
            self.init(.internalError, "\(error)")
        case let error as ReceiptIncomplete: self.init(.unavailable, "\(error)")
        case let error as ReceiptRefused: self.init(.conflict, "\(error)")
        case let error as RootReceiptError: self.init(.badParameter, "\(error)")
        case let error as ShardContentError: self.init(.badCAR, "\(error)")
        case let error as PeerCertificateError: self.init(.forbidden, "\(error)")
        case is HTTPParserError:
            self.init(
                .bodyCut,
                "the request's body ended early or is not valid HTTP (\(error)); send it again")
        case is NIOCore.IOError, is ChannelError, NIOSSLError.uncleanShutdown,
            NIOSSLError.shutdownFailed, is BoringSSLError:
            self.init(
                .bodyCut,
                "the connection broke before the request was complete (\(error)); send it again")
        case is CancellationError:
            self.init(.shuttingDown, "the daemon is stopping; try again later")
        case let error as ShardFileError: self.init(.internalError, "\(error)")
        default: self.init(.internalError, "internal error: \(error)")
        }
    }

    private init(_ error: ImportError) {
        switch error {
        case .pathConflict: self.init(.pathConflict, "\(error)")
        case .severalRoots: self.init(.severalRoots, "\(error)")
        case .hardLinkWithoutFile, .treeTooLarge: self.init(.badArchive, "\(error)")
        case .nothingToImport: self.init(.emptyUpload, "\(error)")
        case .scratch(let cause), .output(let cause): self.init(cause)
        case .blockTooLarge, .chunkTooLarge, .directoryTooLarge, .tooManyEntries, .shardTooDeep:
            self.init(.blockTooLarge, "\(error)")
        case .hash: self.init(.badParameter, "\(error)")
        case .pathTooDeep, .pathTooLong, .nameTooLong, .nameContainsNUL, .symlinkTargetTooLong:
            self.init(.badPath, "\(error)")
        }
    }

    private init(_ error: CARImportError) {
        if case .scratch(let cause) = error {
            self.init(cause)
        } else {
            self.init(.badCAR, "\(error)")
        }
    }

    private init(_ refusal: Refusal) {
        switch refusal {
        case .noSpace(let shortfall) where shortfall.counts.noRoom == 0:
            // Who is down may come back.
            let isPassing = shortfall.counts.down + shortfall.counts.excluded > 0
            self.init(isPassing ? .unavailable : .tooFewPeers, "\(refusal)")
        case .noSpace, .tooLittleRoom, .noSpaceToExtend, .weakerPlacement:
            self.init(.noSpace, "\(refusal)")
        case .lifetimeNeedsAdmin, .notSoleOwner: self.init(.forbidden, "\(refusal)")
        case .catalog(.draftFull): self.init(.unavailable, "\(refusal)", retryAfterSeconds: 1)
        case .catalog(let cause): self.init(cause.code, "\(refusal)")
        case .tooFewEligiblePeers, .tooFewHosts, .tooFewDisks: self.init(.tooFewPeers, "\(refusal)")
        case .shardNotReusable: self.init(.baseBlockMissing, "\(refusal)")
        case .notPinned, .baseUnavailable: self.init(.pinNotFound, "\(refusal)")
        case .unknownUpload: self.init(.uploadNotFound, "\(refusal)")
        case .unknownPeer: self.init(.peerNotFound, "\(refusal)")
        case .badArgument: self.init(.badParameter, "\(refusal)")
        case .tooFewCopies(let number, let found, let required) where found > 0:
            self.init(
                .unavailable,
                "shard \(number) of this upload is under-replicated (\(found) of \(required) replicas); retry after repair",
                retryAfterSeconds: 30)
        case .tooFewCopies(let number, _, _):
            self.init(
                .uploadGone,
                "all replicas of shard \(number) of this upload were lost; send the upload again")
        case .uploadEnded(_, committed: false): self.init(.uploadGone, "\(refusal)")
        case .tooFewReceipts(let found, let required):
            self.init(
                .unavailable,
                "\(found) of \(required) replicas or fragments of a shard were stored, and no other server or disk is available; retry later",
                retryAfterSeconds: 5)
        case .shardNumber, .shardAlreadySealed:
            // An earlier command, which had no answer, is in the log after all. Whoever goes on sees what it did.
            self.init(.unavailable, "\(refusal)", retryAfterSeconds: 1)
        default: self.init(.conflict, "\(refusal)")
        }
    }

    private init(_ error: BlockReadError) {
        switch error {
        case .notFound: self.init(.blockNotFound, "\(error)")
        case .tooLarge: self.init(.badRequest, "\(error)")
        case .corrupt, .unreadable: self.init(.internalError, "\(error)")
        }
    }

    private init(_ error: PathResolutionError) {
        switch error {
        case .notFound, .notADirectory, .symlinkInPath: self.init(.notFound, "\(error)")
        case .unreadable: self.init(.badRequest, "\(error)")
        }
    }

    private init(_ error: PosixIO.IOError) {
        if error.isNoSpace {
            self.init(
                .noSpace,
                "the disk of this server is full (\(error)); free some space, or set "
                    + "storage.capacity below what the disk can hold")
        } else if error.isOfProcess {
            self.init(
                .unavailable,
                "this server has run out of file descriptors or memory; retry later, or raise its "
                    + "open file limit", retryAfterSeconds: 1)
        } else {
            self.init(.internalError, "\(error)")
        }
    }

    /// The message as the value of a header field: one line of visible ASCII.
    var headerText: String {
        String(
            message.unicodeScalars.prefix(1000).map {
                $0.isASCII && $0.value >= 0x20 && $0.value != 0x7F ? Character($0) : "?"
            })
    }
}

extension CatalogRefusal {
    fileprivate var code: ErrorCode {
        switch self {
        case .versionConflict: .versionConflict
        case .tagged: .versionTagged
        case .locked, .holdsLockedData, .drainWeakensLock: .versionLocked
        case .claimChanged, .numberUnavailable, .tagExists, .tooManyTags, .nameTaken: .conflict
        case .nameOfOtherOwner: .conflict
        case .invalidTag, .needsName, .tooLong, .restrictedAdmin: .badParameter
        case .draftChanged, .draftFull, .hasDraft, .editInProgress: .conflict
        case .datasetGone: .pinNotFound
        case .tooManyEmptyDatasets: .quotaExceeded
        case .invalidDraft: .badParameter
        case .cidOptionsDiffer: .cidOptionsDiffer
        case .unknownTag: .pinNotFound
        case .unknownToken: .notFound
        case .needsManageScope, .lowersRedundancy: .forbidden
        }
    }
}

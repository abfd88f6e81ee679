import FileImport
import IngestAPI
import Multiformats
import Testing

@testable import IngestClient

struct UploadStepTests {
    /// Every source, state of the upload and history.
    private static let situations = UploadSituation.Source.allCases.flatMap { source in
        UploadSituation.Upload.allCases.flatMap { upload in
            (0..<128).map { (bits: Int) -> UploadSituation in
                let flags = (0..<7).map { bits >> $0 & 1 == 1 }
                return UploadSituation(
                    source: source, upload: upload, isSaved: flags[0], hasPlan: flags[1],
                    hasDefaultBase: flags[2], hasListedAgain: flags[3], hasSeveralStreams: flags[4],
                    mayHaveUnusedShards: flags[5], mayRetry: flags[6])
            }
        }
    }

    private let group = UploadSituation(
        source: .files, upload: .open, isSaved: true, hasDefaultBase: true,
        hasSeveralStreams: true)

    @Test(arguments: FailureKind.allCases)
    func storedShardsAreAbortedOnlyForTheListedReasons(failure: FailureKind) {
        for situation in Self.situations {
            let step = UploadStep.next(after: failure, in: situation)
            #expect(Self.isAllowed(step, after: failure, in: situation), "\(step) in \(situation)")
        }
    }

    @Test func everyRefusalButAConflictKeepsAGroup() {
        let steps: [ErrorCode: UploadStep] = [
            .versionConflict: .abortAndFail(.cannotCommit),
            .typeConflict: .abortAndFail(.cannotCommit),
            .wouldReplace: .abortAndFail(.cannotCommit),
            .noSpace: .continueWithOneStream, .quotaExceeded: .continueWithOneStream,
            .shardUnreadable: .continueUpload, .baseBlockMissing: .continueUpload,
            .pinNotFound: .continueUpload, .uploadGone: .continueUpload,
            .uploadNotFound: .continueUpload, .uploadComplete: .continueUpload,
        ]
        for code in ErrorCode.allCases {
            let failure = FailureKind(ClientError.refused(ErrorDocument(code, "refused")))
            #expect(
                UploadStep.next(after: failure, in: group) == steps[code] ?? .leaveOpen, "\(code)")
        }
    }

    @Test func localFailuresKeepAGroup() {
        let steps: [(any Error, UploadStep)] = [
            (CancellationError(), .leaveOpen), (SourceError("unreadable"), .leaveOpen),
            (ClientError.unreachable(address: "a", reason: "refused"), .leaveOpen),
            (FileChanged(path: "f"), .continueUpload),
            (UploadStranded(upload: "u"), .continueUpload),
        ]
        for (error, step) in steps {
            #expect(UploadStep.next(after: FailureKind(error), in: group) == step, "\(error)")
        }
    }

    @Test(arguments: [(1, [0]), (8, [0, 2]), (20, [0, 2, 1]), (100, [0])])
    func partlyNeededShardsAreReleasedOnlyIfThatHelps(missing: Int, released: [Int]) {
        let shards = [0, 9, 2, 10].enumerated().map {
            ShardUse(key: Key32(UInt64($0), 0, 0, 0), neededByteCount: $1, unusedByteCount: 10 - $1)
        }
        #expect(
            ShardUse.toRelease(shards, missingByteCount: missing) == released.map { shards[$0] })
    }

    private static func isAllowed(
        _ step: UploadStep, after failure: FailureKind, in situation: UploadSituation
    ) -> Bool {
        let isOpen = situation.upload == .open
        let mayRetry = situation.mayRetry && (situation.source != .pipe || situation.hasPlan)
        switch step {
        case .abortAndFail(let reason): return isOpen && applies(reason, to: failure, in: situation)
        case .leaveOpen: return isOpen && situation.isSaved
        // Forgetting an open upload would strand its shards, and repeating a commit would apply it twice.
        case .fail: return !isOpen
        case .startOver:
            return !isOpen && mayRetry && situation.upload != .committed
                && situation.source != .pipe
        case .continueUpload: return mayRetry && (isOpen || situation.upload == .committed)
        case .continueWithOneStream:
            return isOpen && failure == .noSpace && situation.hasSeveralStreams
        case .releaseUnusedShards:
            return isOpen && failure == .noSpace && situation.mayHaveUnusedShards
        }
    }

    /// The table of RFC 0046.
    private static func applies(
        _ reason: UploadStep.AbortReason, to failure: FailureKind, in situation: UploadSituation
    ) -> Bool {
        switch reason {
        case .notSaved: !situation.isSaved
        case .cannotCommit: [.conflict, .sourceGone].contains(failure)
        case .holdsSpace: failure == .superseded
        }
    }
}

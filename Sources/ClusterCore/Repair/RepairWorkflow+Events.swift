import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

extension RepairWorkflow {
    package enum Event: Sendable {
        case began(UploadID)
        /// The outcome of a command, which may be a refusal.
        case applied(Outcome)
        case stored(Receipt)
        case encoded(CodedShard)
        case verified(isIntact: Bool)
        case done
        /// Answers any action that failed.
        case failed(TransferFailure)
    }

    /// Only the last action of a step can await an answer.
    package enum Action: Equatable, Sendable {
        /// Applies everything that is in the log. Answered by `done`.
        case catchUp
        /// Creates an upload ID and marks it as live. Answered by `began`.
        case begin
        /// Proposes a command with a timeout. Answered by `applied`.
        case perform(Command)
        /// Proposes a command until its outcome is known. Answered by `applied`.
        case settle(Command)
        /// Sends a local file to a peer. Answered by `stored`.
        case send(ShardCopyID, to: PeerRecord, Slot)
        /// Builds a local replica from the intact blocks of all others. Answered by `stored`.
        case assemble(Slot)
        /// Builds a local fragment from k others. Answered by `stored`.
        case rebuild(number: Int, FragmentSources, Slot)
        /// Computes and records the CID of a fragment that has a placeholder. Answered by `applied`.
        case name(FragmentPosition, FragmentSources)
        /// Builds a local replica from k fragments. Answered by `stored`.
        case decode(FragmentSources, Slot)
        /// Encodes a local replica and sends fragment `n` to `targets[n]`, which may be this peer.
        /// Answered by `encoded`.
        case encode(ShardCopyID, FragmentCode, targets: [PeerRecord], Slot)
        /// Renames a kept file, claims it until the upload ends, and sends `renamed` to the
        /// reconcile workflow. Answered by `stored`.
        case adopt(ShardCopyID, generation: Int, Slot)
        /// Scrubs a listed local file, which marks it if corrupt. Answered by `verified`.
        case inspect(ShardCopyID)
        /// Reads an unlisted local file. Answered by `verified`.
        case inspectKept(ShardCopyID, ShardDescription)
        /// Decodes exactly these k fragments and checks the result against the block CIDs.
        /// Answered by `done`.
        case verify(FragmentSources)
        /// Waits for the repair budget. Answered by `done`.
        case pace(byteCount: Int)

        /// Marks the upload as no longer live; the reconciler aborts it if it is open. No answer.
        case end(UploadID)
        /// Has the scrubber read a local file. No answer.
        case suspect(ShardCopyID)
        /// No answer.
        case report(Report)
    }

    /// The reservation that a repair fills: shard 0 of its upload.
    package struct Slot: Equatable, Sendable {
        package let upload: UploadID
        package let file: ShardDescription
        package let allocationVersion: Int
        package let minimumIndex: LogIndex
    }

    package enum Report: Equatable, Sendable {
        case started(RepairJob)
        /// `holder` received a new replica or fragment.
        case completed(RepairJob, holder: PeerID?)
        case failed(RepairJob, TransferFailure)
    }
}

import Multiformats
import PeerRuntime
import Pinset
import ShardStorage

extension DeliveryMachine {
    /// A file on a peer.
    package struct Target: Hashable, Sendable {
        package let peer: PeerID
        /// `nil` for a replica.
        package let fragment: Int?

        package init(peer: PeerID, fragment: Int? = nil) {
            self.peer = peer
            self.fragment = fragment
        }
    }

    /// A file for which its holder has signed a receipt.
    package struct Source: Equatable, Sendable {
        package let target: Target
        package let file: ShardCopyID
    }

    package struct Send: Equatable, Sendable {
        package let target: Target
        /// The shard or fragment that the target stores.
        package let file: ShardDescription
        /// Complete the target's open stream instead of reading the spool.
        package let usesStream: Bool
        /// For a shard without a spool, the files from which this one is rebuilt.
        package let sources: [Source]
        package let allocationVersion: Int
        package let minimumIndex: LogIndex
    }

    package enum Event: Sendable {
        case start
        case stored(Receipt)
        case sendFailed(PeerID)
        /// Like `sendFailed`, but the cause is the daemon that serves this holder.
        case peerFailed(PeerID)
        /// The sources of this holder's file could not be read.
        case rebuildFailed(PeerID, cause: String)
        case applied
        case refused(Refusal)
    }

    /// The actions of one step may run concurrently. An error without an event ends the delivery.
    package enum Action: Equatable, Sendable {
        /// Make the spooled file the coordinator's replica. Yields `stored`.
        case install
        /// Move the coordinator's replica to a later generation. Yields `stored`.
        case renew(generation: Int)
        /// Yields `stored`, `sendFailed`, `peerFailed` or `rebuildFailed`. The coordinator sends its
        /// own fragment to itself.
        case send(Send)
        /// Yields `applied` or `refused`.
        case perform(Command)
        /// Like `perform`, but retried until the outcome is known: no file may be removed while the
        /// state can still come to list it.
        case settle(Command)
        case finish
        case fail(Failure)
    }

    package enum Failure: Equatable, Sendable {
        case refused(Refusal)
        case undeliverable(ShardDeliveryError)

        package var error: any Error {
            switch self {
            case .refused(let refusal): CommandRefused(refusal: refusal)
            case .undeliverable(let error): error
            }
        }
    }
}

/// Why a shard could not be delivered.
package enum ShardDeliveryError: Error, Equatable, CustomStringConvertible {
    case noReservation(number: Int)
    case noRest(number: Int, rounds: Int)
    /// These two concern a shard without a spool.
    case tooFewFiles(number: Int, storedCount: Int, neededCount: Int)
    case notRebuilt(number: Int, cause: String)

    package var description: String {
        switch self {
        case .noReservation(let number):
            "shard \(number) no longer has a reservation; another server aborted the upload"
        case .noRest(let number, let rounds):
            "shard \(number) could not be delivered in \(rounds) rounds; retry the upload"
        case .tooFewFiles(let number, let storedCount, let neededCount):
            "too many disks or servers failed while shard \(number) was sent: \(storedCount) stored "
                + "their part, and it needs \(neededCount); nothing was replaced, so check "
                + "`ingest-cli health` and repeat the upload"
        case .notRebuilt(let number, let cause):
            "too many disks or servers failed while shard \(number) was sent (\(cause)); nothing was "
                + "replaced, so check `ingest-cli health` and repeat the upload"
        }
    }
}

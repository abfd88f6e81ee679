import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardStorage

/// Runs for each disk and for the data directory before its files are compared with the state.
package typealias HolderIntake = @Sendable (OpenedHolder) async throws -> Void

/// The parts of a holder and of its daemon that a `HolderIntake` uses.
package struct OpenedHolder: Sendable {
    package let id: PeerID
    package let driver: any ReplicatedState
    package let storage: LocalStorage
    package let recovery: PendingRecovery
    package let revokedTokens: RevokedTokens
    /// A time that has certainly passed.
    package let trustedTime: LogTime
    package let log: Logger

    init(_ holder: TransferEnvironment, revokedTokens: RevokedTokens, clock: LocalClock) {
        (id, driver, storage, log) = (holder.id, holder.driver, holder.storage, holder.log)
        recovery = holder.reconciler.recovery
        self.revokedTokens = revokedTokens
        trustedTime = clock.estimate.earliest
    }
}

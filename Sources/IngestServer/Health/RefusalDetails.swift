import IngestAPI
import PeerRuntime
import Pinset
import UploadService

/// Completes an error's message with what only the state knows.
struct RefusalDetails: Sendable {
    let driver: any ReplicatedState
    let owners: Owners
    let monitor: HealthMonitor

    func problem(_ error: any Error, for actor: AuditActor) async -> Problem {
        var problem = await Problem(error).namingDisks(in: driver)
        problem.message = await namingIdleData(in: problem.message, code: problem.code, for: actor)
        if case .catalog(.nameOfOtherOwner(_, let owner)) = (error as? CommandRefused)?.refusal,
            await isAdmin(actor)
        {
            problem.message +=
                ". Its owner is '\(owner)'; to change that, run `ingest-cli dataset transfer`"
        }
        return problem
    }

    private func isAdmin(_ actor: AuditActor) async -> Bool {
        // The refusal matters more than the failure to explain it.
        (try? await owners.token(of: actor))?.isAdmin == true
    }

    /// Changes only a refusal for space or quota.
    func namingIdleData(in message: String, code: ErrorCode, for actor: AuditActor) async -> String
    {
        guard code == .noSpace || code == .quotaExceeded else { return message }
        do {
            let token = try await owners.token(of: actor)
            guard token != nil || !owners.hasAccessControl else { return message }
            return try await monitor.idleData(
                holding: code == .noSpace ? .space : .quota, for: token
            ).named(in: message)
        } catch {
            // The refusal matters more than the failure to explain it.
            return message
        }
    }
}

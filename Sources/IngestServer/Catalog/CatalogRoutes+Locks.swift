import ClusterCore
import Hummingbird
import IngestAPI
import Pinset

/// Locks on versions, and the policy that locks new ones (RFC 0035).
extension CatalogRoutes {
    var lockRoutes: [Route] {
        [route(.put, "/catalog/{name}/versions/{version}/lock", [.manage], lock)]
    }

    /// The value of `DatasetChange.lockDuration` for the parameter `lock-for`.
    func lockDuration(_ text: String?) async throws -> Int? {
        guard let text else { return nil }
        return try LockParameters.policy(text, limit: lockLimit)
    }

    private func lock(_ call: APICall) async throws -> Response {
        let now = try await editor.clock.synchronizeClusterTime().millisecondsSinceEpoch
        let parameters = try LockParameters(
            parsing: call.query(), now: WallTime(milliseconds: now), limit: lockLimit
        )
        let claim = try await version(
            call.secondArgument, of: dataset(of: call, requiring: .remove), in: .pinned)
        try await editor.perform(
            .lockClaims(
                [claim.id], until: LogTime(parameters.end),
                duration: parameters.durationMilliseconds), changing: [claim], by: call.caller)
        return try .json(await document(ofPreserved: claim))
    }
}

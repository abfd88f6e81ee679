import ClusterCore
import EditService
import IngestAPI
import Logging
import Multiformats
import PeerRuntime
import Pinset
import UploadService

/// Makes the changes to pins and datasets that routes and retention have in common.
///
/// Each change checks the read-only mode and the quotas, and writes the root records before it
/// returns. The caller checks permissions.
struct ClaimEditor: Sendable {
    /// The undo window of the removals that have no `keep-for` parameter, such as retention's.
    static let defaultUndoWindow = Duration.seconds(24 * 3600)
    /// Keeps a command small, and short to apply.
    static let claimsPerCommand = 5_000

    let driver: any ReplicatedState
    let clock: ClusterClock
    let versions: VersionGate
    let recorder: RootRecorder
    let facts: FactRecorder
    let owners: Owners
    let names: NameRule
    let attributes: AttributeStore
    /// Applies to tokens with a quota.
    let undoLimit: Duration?
    /// The value of `api.keep-for`.
    let configuredUndoWindow: Duration?
    let log: Logger

    func checkIsWritable() async throws {
        guard try await driver.read({ $0.modes.contains(.readOnly) }) else { return }
        throw Problem(
            .readOnly,
            "the cluster is read-only; retry after the operator runs `ingest-cli read-only off`",
            retryAfterSeconds: 60)
    }

    func change(from parameters: PinUpdateParameters) async throws -> PinChange {
        try PinChange(parameters, now: try await clock.synchronizeClusterTime())
    }

    /// How long a removal can be undone; `nil` if the request deletes immediately.
    ///
    /// - Parameter own: That of a dataset, for a request that names none.
    func undoWindow(of call: APICall, default own: Duration? = nil) throws -> Duration? {
        guard let item = try call.query().first(where: { $0.name == KeepFor.name }) else {
            return own ?? configuredUndoWindow
        }
        let text = item.value ?? ""
        if text == KeepFor.immediate { return nil }
        guard let window = RetentionPeriod.parse(text), window > .zero else {
            throw Problem(
                .badParameter,
                "keep-for '\(text.prefix(40))' is not \(RetentionPeriod.syntax), or 'none'")
        }
        return window
    }

    /// Counts from the cluster's time, because the local clock may be behind it.
    ///
    /// - Parameter token: Requests the removal; `nil` for the daemon itself.
    func end(ofUndoWindow window: Duration?, for token: TokenRecord?) async throws -> LogTime? {
        guard let window else { return nil }
        let now = try await clock.synchronizeClusterTime().millisecondsSinceEpoch
        guard let end = WallTime(milliseconds: now).adding(window) else {
            throw Problem(.badParameter, "keep-for is too long; use a duration such as 12h or 7d")
        }
        try checkUndoWindow(window, for: token)
        return LogTime(end)
    }

    func checkUndoWindow(_ window: Duration, for token: TokenRecord?) throws {
        if let undoLimit, window > undoLimit, let token, !token.isAdmin, token.quotaByteCount != nil
        {
            throw Problem(
                .badParameter,
                "keep-for exceeds the daemon's api.max-keep-for; use at most "
                    + "\(undoLimit.components.seconds / 3600)h")
        }
    }

    /// Performs a command that changes these claims or their datasets.
    func perform(
        _ command: CatalogCommand, changing claims: [Claim], by caller: PinCaller,
        charging charges: @Sendable (PinsetState) -> [String: Charge] = { _ in [:] }
    ) async throws {
        try await perform([.catalog(command)], by: caller, charging: charges)
        try await record(roots(describing: claims))
    }

    /// Performs a command that changes a dataset as a whole.
    ///
    /// - Parameter change: What the command adds to each version, for the quota.
    func perform(
        _ command: CatalogCommand, on dataset: Dataset, growingBy change: PinChange,
        by caller: PinCaller
    ) async throws {
        try await perform(command, changing: allVersions(of: dataset), by: caller) {
            let charges = $0.charges(ofChanging: dataset, with: change)
            guard case .changeDataset(_, let policy) = command, policy.compresses == false else {
                return charges
            }
            return charges.merging($0.charges(ofDecompressing: dataset), uniquingKeysWith: +)
        }
        try await recorder.recordDrafts(of: dataset.id)
        await facts.record()
    }

    func allVersions(of dataset: Dataset) async throws -> [Claim] {
        try await driver.read {
            $0.versions(of: dataset.id) + $0.versions(of: dataset.id, removed: true)
        }
    }

    /// Performs a command that addresses a root as a whole.
    func perform(
        _ command: Command, on root: CID, by caller: PinCaller,
        charging charges: @Sendable (PinsetState) -> [String: Charge]
    ) async throws {
        try await perform([command], by: caller, charging: charges)
        try await record([root])
    }

    func restore(_ claims: [Claim], by caller: PinCaller) async throws {
        guard !claims.isEmpty else { return }
        let commands = Self.batches(of: claims.map(\.id)).map {
            Command.catalog(.restoreClaims($0))
        }
        try await checkIsWritable()
        try await attributes.announce(changing: claims)
        try await perform(commands, by: caller) { $0.charges(ofRestoring: claims) }
        try await record(roots(describing: claims))
    }

    /// - Parameters:
    ///   - end: Of the undo window; `nil` deletes immediately.
    ///   - kept: The removal fails if one of these is removed concurrently. The most important first.
    func remove(_ claims: [Claim], until end: LogTime?, keeping kept: [Claim] = []) async throws {
        let commands = Self.removals(of: claims.map(\.id), until: end, keeping: kept.map(\.id))
        try await performRemoval(commands, of: claims)
    }

    func performRemoval(_ commands: [Command], of claims: [Claim]) async throws {
        try await checkIsWritable()
        try await attributes.announce(changing: claims.filter(\.isLive))
        for command in commands { try await driver.perform(command) }
        await recordRemoval(of: try await roots(describing: claims))
    }

    static func removals(of ids: [ClaimID], until end: LogTime?, keeping kept: [ClaimID])
        -> [Command]
    {
        let guards = Array(kept.prefix(claimsPerCommand))
        return batches(of: ids).map { .catalog(.removeClaims($0, until: end, keeping: guards)) }
    }

    /// The claims that the last removal among these removed, even if it took several commands.
    static func lastRemoved(among claims: [Claim]) -> [Claim] {
        let last = Claim.lastRemoved(among: claims)
        let end = last.first?.removal?.until
        let withSameEnd = claims.filter { !$0.isLive && $0.removal?.until == end }
        return withSameEnd.count > claimsPerCommand ? withSameEnd : last
    }

    private static func batches(of ids: [ClaimID]) -> [[ClaimID]] {
        stride(from: 0, to: ids.count, by: claimsPerCommand).map {
            Array(ids[$0...].prefix(claimsPerCommand))
        }
    }

    private func perform(
        _ commands: [Command], by caller: PinCaller,
        charging charges: @Sendable (PinsetState) -> [String: Charge]
    ) async throws {
        try await checkIsWritable()
        for command in commands {
            try await versions.require(version: command.requiredVersion, for: "this change")
        }
        try await owners.withinQuotas(requestedBy: caller, adding: charges) {
            for command in commands { try await names.perform(command, with: driver) }
        }
    }

    /// The roots of the claims, and of the newest versions, whose records describe their datasets.
    private func roots(describing claims: [Claim]) async throws -> Set<CID> {
        let datasets = Set(claims.compactMap(\.version?.dataset))
        let newest = try await driver.read { state in
            datasets.compactMap { state.version(.latest, of: $0, in: .pinnedOrRemoved)?.root }
        }
        return Set(claims.map(\.root) + newest)
    }

    private func record(_ roots: Set<CID>) async throws {
        for root in roots { try await recorder.record(root) }
    }

    /// Removal must work on a full disk.
    private func recordRemoval(of roots: Set<CID>) async {
        await facts.record()
        do {
            try await record(roots)
        } catch {
            log.warning(
                "cannot update the root record; retrying in the background",
                metadata: ["error": "\(error)"])
        }
    }
}

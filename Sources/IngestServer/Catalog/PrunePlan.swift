import Multiformats
import Pinset

/// What retention does to a dataset, for `prune` and for the policy alike.
struct PrunePlan: Sendable {
    private static let ruleReasons: Set<RetentionReason> = [
        .last, .within, .hourly, .daily, .weekly, .monthly, .dateInDoubt,
    ]

    /// Newest first.
    let verdicts: [RetentionVerdict]
    /// Every version that the rules keep is unavailable, so none of the others may be removed.
    let isBlocked: Bool
    let keepsAvailableVersion: Bool

    /// - Parameter retention: Must have a rule.
    init(
        _ id: DatasetID, _ retention: Retention, in state: PinsetState, offline: Set<PeerID>,
        at now: LogTime? = nil
    ) {
        verdicts = state.retentionVerdicts(for: id, retention, offline: offline, at: now)
        keepsAvailableVersion = verdicts.contains {
            $0.isKept && state.health(ofRoot: $0.claim.root, offline: offline) != .unavailable
        }
        let byRule = verdicts.filter { !Self.ruleReasons.isDisjoint(with: $0.reasons) }
        isBlocked =
            byRule.count < verdicts.count
            && byRule.allSatisfy {
                state.health(ofRoot: $0.claim.root, offline: offline) == .unavailable
            }
    }

    var removed: [Claim] { verdicts.filter { !$0.isKept }.map(\.claim) }

    /// Whether the plan can change without a change to the dataset, when peers return.
    var dependsOnHealth: Bool {
        isBlocked || verdicts.contains { $0.reasons == [.newestAvailable] }
    }

    /// - Parameter purged: Versions that were removed earlier.
    func apply(with editor: ClaimEditor, until end: LogTime?, purging purged: [Claim] = [])
        async throws
    {
        try await editor.remove(
            removed + purged, until: end, keeping: verdicts.filter(\.isKept).map(\.claim))
    }
}

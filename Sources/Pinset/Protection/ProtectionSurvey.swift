import Multiformats
import ShardPlanner

/// Why data with an automatic redundancy survives less than it could (RFC 0054).
package struct ProtectionSurvey: Equatable, Sendable {
    /// An automatic policy that was chosen for other holders, and what has it.
    package struct Mismatch: Equatable, Sendable {
        package enum Kind: Equatable, Sendable {
            /// Too few failure domains remain for its files.
            case oversized(domainCount: Int)
            /// See `AutomaticChoice.Verdict`.
            case incomparable, outgrown
        }

        package let kind: Kind
        package let redundancy: Redundancy
        /// What would be chosen now.
        package let choice: Redundancy
        package var datasetNames: Set<String> = []
        package var plainPinCount = 0
    }

    /// For data that may use every holder. `nil` before cluster version 10.
    package var choice: Redundancy?
    package var shortfall: GrowthShortfall?
    /// The widest redundancy comes first.
    package var mismatches: [Mismatch] = []
    /// The holders that are too small to count, although data could survive more with them.
    package var ignored: [Site] = []

    package init() {}
}

extension PinsetState {
    /// Before cluster version 10, one replica has the automatic form but is never raised.
    package func isAutomatic(_ redundancy: Redundancy) -> Bool {
        choosesRedundancy && redundancy.isAutomatic
    }

    /// Visits the datasets and claims only if an automatic policy does not suit the holders.
    package var protectionSurvey: ProtectionSurvey {
        var survey = ProtectionSurvey()
        guard choosesRedundancy else { return survey }
        let choice = automaticChoice
        survey.choice = choice.redundancy
        survey.ignored = choice.ignored
        survey.shortfall = growthShortfall
        survey.mismatches = mismatches.sorted {
            ($0.redundancy.targetFileCount, $0.datasetNames.min() ?? "")
                > ($1.redundancy.targetFileCount, $1.datasetNames.min() ?? "")
        }
        return survey
    }

    private var mismatches: [ProtectionSurvey.Mismatch] {
        var found: [AllocationPolicy: ProtectionSurvey.Mismatch] = [:]
        for policy in catalog.automaticPolicies.keys { found[policy] = mismatch(of: policy) }
        guard !found.isEmpty else { return [] }
        for dataset in catalog.datasets.values where !dataset.isRemoved {
            guard let policy = dataset.policy.allocationPolicy else { continue }
            found[policy]?.datasetNames.insert(dataset.name)
        }
        for claim in catalog.claims.values where claim.isLive {
            if let version = claim.version, let dataset = catalog.datasets[version.dataset] {
                found[claim.options.policy]?.datasetNames.insert(dataset.name)
            } else {
                found[claim.options.policy]?.plainPinCount += 1
            }
        }
        return found.values.filter { !$0.datasetNames.isEmpty || $0.plainPinCount > 0 }
    }

    private func mismatch(of policy: AllocationPolicy) -> ProtectionSurvey.Mismatch? {
        let current = policy.redundancy
        // One replica is raised immediately.
        guard current != .unprotected else { return nil }
        let choice = automaticChoice(on: policy.userAllocations)
        let remaining = holders(allowedBy: policy.userAllocations).filter { !$0.isDraining }
        let count =
            current.scheme == nil ? remaining.count : domainCount(of: remaining.map(\.peer))
        let kind: ProtectionSurvey.Mismatch.Kind? =
            switch choice.verdict(on: current) {
            case .outgrown: .outgrown
            case _ where count < current.targetFileCount: .oversized(domainCount: count)
            case .incomparable: .incomparable
            case .sufficient: nil
            }
        return kind.map { .init(kind: $0, redundancy: current, choice: choice.redundancy) }
    }
}

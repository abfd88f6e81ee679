import Multiformats
import Pinset

extension PinsetState {
    /// Names each unhealthy root after a version whose own policy is not met. The newest version on
    /// a root may need fewer replicas than an older one, and be healthy.
    func surveyNamingVersions(offline: Set<PeerID>) -> RootSurvey {
        var result = survey(offline: offline)
        for (index, root) in result.unhealthy.enumerated() {
            let live = claims(on: root.cid).filter(\.isLive)
            guard live.count > 1 else { continue }
            let affected = live.filter { claim in
                record(of: claim, withOwnPolicy: true).map {
                    census(of: $0, offline: offline).health != .healthy
                } ?? false
            }
            if let claim = Claim.displayed(among: affected) {
                result.unhealthy[index].name = claim.options.name
            }
        }
        return result
    }
}

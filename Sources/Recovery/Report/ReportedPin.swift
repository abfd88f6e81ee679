import IngestAPI
import Multiformats
import Pinset

/// A version or a plain pin in a recovery report; before cluster version 3, the pin of a root.
struct ReportedPin {
    let record: RootRecord
    let claim: Claim?
    let removedUntil: LogTime?

    var root: CID { record.root }
    var expireAt: LogTime? { (claim?.options ?? record.options).expireAt }

    var label: String {
        let name = claim.map { $0.version == nil ? "" : $0.reference } ?? record.options.name
        return "\(root)\(RecoveryReport.quoted(name))"
    }

    static func all(in state: PinsetState?) -> [ReportedPin] {
        guard let state else { return [] }
        return state.savedPins.flatMap { pin -> [ReportedPin] in
            guard state.rules.hasClaims else {
                return [ReportedPin(record: pin.record, claim: nil, removedUntil: pin.removedUntil)]
            }
            return state.claims(on: pin.record.root).map {
                ReportedPin(record: pin.record, claim: $0, removedUntil: $0.removal?.until)
            }
        }
    }

    /// Whether a pin of the same root in another state is this one.
    func corresponds(to other: ReportedPin) -> Bool {
        guard let claim, let theirs = other.claim else { return true }
        return claim.recordedAt == theirs.recordedAt
            && (claim.id == theirs.id || claim.reference == theirs.reference)
    }

    func wasRevived(by suspended: SuspendedDeletions) -> Bool {
        claim.map { suspended.claims.contains($0.id) } ?? suspended.roots.contains(root)
    }
}

import Multiformats

/// What an operator declares before stopping a daemon (RFC 0008).
extension PinsetState {
    /// Accepts all of the members or none.
    mutating func setMaintenance(_ members: [PeerID], until end: LogTime?) throws(Refusal)
        -> Outcome
    {
        for member in members { _ = try existingMember(member) }
        for member in members {
            holderTable.update(member) { $0.maintenanceEnd = end }
            refreshDisks(of: member)
        }
        effects.changes.membership = true
        return .done
    }

    mutating func expireMaintenance(_ id: PeerID, until end: LogTime) throws(Refusal) -> Outcome {
        guard member(id)?.maintenanceEnd == end else { return .done }
        return try setMaintenance([id], until: nil)
    }

    /// The commands that expire maintenance at a reading of the wall clock.
    ///
    /// An end that is more than twice the limit ahead comes from a wrong clock, and expires too.
    package func maintenanceExpiries(at now: LogTime) -> [Command] {
        members.compactMap { member in
            guard let end = member.maintenanceEnd else { return nil }
            let isValid =
                end > now
                && .milliseconds(end.millisecondsSinceEpoch - now.millisecondsSinceEpoch)
                    <= PeerRecord.maintenanceLimit * 2
            return isValid ? nil : .expireMaintenance(member.peer, until: end)
        }
    }

    mutating func setDemoted(_ id: PeerID, _ isDemoted: Bool) throws(Refusal) -> Outcome {
        let record = try existingMember(id)
        guard !isDemoted || members.contains(where: { $0.peer != id && !$0.isDemoted }) else {
            throw .badArgument(
                "peer \(record.name) is the last one that may vote; add a peer, or cancel another "
                    + "peer's demotion first")
        }
        holderTable.update(id) { $0.isDemoted = isDemoted }
        effects.changes.membership = true
        return .done
    }
}

extension PeerRecord {
    /// The longest maintenance that one request can declare.
    package static let maintenanceLimit = Duration.seconds(24 * 3600)

    /// Whether maintenance suspends the grace period. It does not cover a disk with a fault.
    package var isInMaintenance: Bool { maintenanceEnd != nil && disk?.fault == nil }
}

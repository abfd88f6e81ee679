import Multiformats

/// Derives audit entries by comparing the records before and after a command, so that every way
/// to change a record is covered (RFC 0036).
extension PinsetState {
    /// What the comparison needs besides the `CatalogBaseline`.
    struct AuditBaseline {
        let tokens: [String: TokenRecord]
        let dirtyTokenCount: Int
        let imports: [String: ImportJob]
        let modes: Set<ClusterMode>
        let clusterVersion: Int
        /// `nil` unless the command concerns members or disks: most commands change their usage.
        let peers: [PeerID: PeerRecord]?
    }

    mutating func beginAudit(of command: Command) -> AuditBaseline {
        if rules.isAudited { catalog.baseline = CatalogBaseline() }
        return AuditBaseline(
            tokens: tokens, dirtyTokenCount: changedTokens.count, imports: imports.jobs,
            modes: modes,
            clusterVersion: clusterVersion, peers: command.concernsMembers ? peers : nil)
    }

    /// Sets `auditEntries`. A batch of writes has several actors, and gets an entry for each.
    mutating func finishAudit(of proposed: Command, since baseline: AuditBaseline, isRefused: Bool)
    {
        let previous = catalog.baseline.take()
        guard rules.isAudited, !isRefused else { return }
        let command = proposed.unattributed
        let changes =
            clusterChanges(by: command, since: baseline)
            + (previous.map { catalogChanges(by: command, since: $0) } ?? [])
            + importChanges(since: baseline.imports)
        var actors = [AuditActor()]
        if case .attributed(_, let given) = proposed, !given.isEmpty { actors = given }
        for change in AuditedChange.grouped(changes) {
            for actor in actors {
                let position = AuditPosition(
                    index: appliedIndex, number: UInt32(auditEntries.count))
                auditEntries.append(
                    AuditEntry(
                        position: position, time: logTime,
                        actor: completing(actor, author: change.author), action: change.action,
                        subject: change.subject, versions: change.versions, details: change.details)
                )
            }
        }
    }

    func auditSubject(_ dataset: Dataset?, owner id: String?) -> AuditEntry.Subject {
        var subject = AuditEntry.Subject()
        subject.dataset = dataset?.name
        subject.datasetKey = dataset?.auditKey
        subject.owner = id
        subject.ownerName = id.flatMap(auditName(ofOwner:))
        return subject
    }

    private func auditName(ofOwner id: String) -> String? {
        owner(id).flatMap { $0.name.isEmpty ? nil : $0.name }
    }

    /// A job knows at most the ID of the token that started it.
    private func completing(_ actor: AuditActor, author: String?) -> AuditActor {
        guard actor.owner == nil, let id = actor.token ?? author else { return actor }
        var complete = actor
        if let token = tokens[id] {
            complete.identify(as: token)
        } else {
            complete.token = id
            complete.owner = ownerID(ofToken: id)
            complete.ownerName = complete.owner.flatMap(auditName(ofOwner:))
        }
        return complete
    }
}

extension Command {
    fileprivate var concernsMembers: Bool {
        switch self {
        case .disk(.markDamaged): false
        case .joinPeer, .setPeerStatus, .drainPeer, .undrainPeer, .forgetPeer, .setMaintenance,
            .expireMaintenance, .setDemoted, .setRotation, .disk:
            true
        default: false
        }
    }
}

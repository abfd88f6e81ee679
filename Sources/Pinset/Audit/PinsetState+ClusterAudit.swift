import Multiformats
import ShardPlanner

/// The audited changes to tokens, peers, disks and the cluster's settings.
extension PinsetState {
    func clusterChanges(by command: Command, since baseline: AuditBaseline) -> [AuditedChange] {
        var changes = commandChange(command).map { [$0] } ?? []
        if clusterVersion != baseline.clusterVersion {
            changes.append(
                AuditedChange(
                    action: "cluster.upgrade", details: ["version": .text("\(clusterVersion)")]))
        }
        for mode in ClusterMode.allCases where modes.contains(mode) != baseline.modes.contains(mode)
        {
            let name = mode == .readOnly ? "read_only" : "\(mode)"
            changes.append(
                AuditedChange(
                    action: "cluster.set", details: [name: .text("\(modes.contains(mode))")]))
        }
        for digest in changedTokens.dropFirst(baseline.dirtyTokenCount) {
            guard let token = token(digest: digest) else { continue }
            changes += tokenChange(from: baseline.tokens[token.id], to: token).map { [$0] } ?? []
        }
        guard let previous = baseline.peers else { return changes }
        for id in Set(previous.keys).union(peers.keys).sorted() where previous[id] != peers[id] {
            changes += holderChanges(from: previous[id], to: peers[id], by: command)
        }
        return changes
    }

    /// The entry of a command that no comparison of records reveals.
    private func commandChange(_ command: Command) -> AuditedChange? {
        switch command {
        case .noteRecoveryFinish: AuditedChange(action: "recovery.finish")
        case .resetTime(let time):
            AuditedChange(action: "clock.reset", details: ["to": .time(time)])
        case .restoreDates(let time):
            AuditedChange(action: "clock.restore-dates", details: ["after": .time(time)])
        case .catalog(.registerOwner(_, let token)):
            AuditedChange(
                action: "token.register",
                subject: auditSubject(nil, owner: ownerID(ofToken: token)),
                details: ["token": .text(token)])
        default: nil
        }
    }

    private func tokenChange(from old: TokenRecord?, to new: TokenRecord) -> AuditedChange? {
        guard old != new else { return nil }
        var details = AuditedSettings()
        details.put("token", new.id)
        details.put("label", new.label)
        if new.removedAt == nil { details.put("expires", time: new.end) }
        if old == nil {
            details.put("scopes", list: new.scopes.map(\.rawValue).sorted())
            details.put("datasets", list: new.datasets.map(\.text))
            details.put("read_datasets", list: new.readDatasets.map(\.text))
            details.put("sources", list: new.sources)
            details.put("quota", new.quotaByteCount)
            if new.removesQuota { details.put("quota", "none") }
        }
        return AuditedChange(
            action: old == nil
                ? "token.add" : new.removedAt == nil ? "token.rotate" : "token.revoke",
            subject: auditSubject(nil, owner: new.owner), details: details.changes())
    }

    private func holderChanges(from old: PeerRecord?, to new: PeerRecord?, by command: Command)
        -> [AuditedChange]
    {
        guard let holder = new ?? old else { return [] }
        let noun = holder.isMember ? "peer" : "disk"
        var changes: [AuditedChange] = []
        func add(_ verb: String, _ details: AuditedChange.Details = [:]) {
            var names = AuditedSettings()
            names.put(noun, holder.peer)
            names.put("name", holder.name)
            names.put("path", holder.disk?.path)
            changes.append(
                AuditedChange(
                    action: "\(noun).\(verb)", details: names.changes().merging(details) { $1 }))
        }
        guard let old else {
            add("add", holder.audited.changes())
            return changes
        }
        guard let new else {
            add("remove", command.waivers)
            return changes
        }
        if new.isDraining != old.isDraining { add(new.isDraining ? "drain" : "undrain") }
        if new.isMember, new.isUp != old.isUp { add(new.isUp ? "up" : "down") }
        if let disk = new.disk, disk.fault?.kind != old.disk?.fault?.kind {
            switch disk.fault?.kind {
            case nil: add("online")
            case .starting: break
            case let kind?: add("offline", ["fault": .text(kind.rawValue)])
            }
        }
        for step in RotationState.steps(from: old.rotation, to: new.rotation) {
            add("secret-\(step.verb)", ["fingerprint": .text(step.secret)])
        }
        let settings = new.audited.changes(from: old.audited)
        if !settings.isEmpty { add("update", settings) }
        return changes
    }
}

extension PeerRecord {
    /// A disk has the labels and the maintenance of its owner, so only a member reports them.
    fileprivate var audited: AuditedSettings {
        var settings = AuditedSettings()
        settings.put("storage", storageID)
        if let disk {
            settings.put("peer", disk.owner)
            settings.put("path", disk.path)
            return settings
        }
        settings.put("name", name)
        settings.put("addresses", list: addresses)
        settings.put("zone", zone)
        settings.put("host", host)
        settings.put("maintenance_until", time: maintenanceEnd)
        settings.put("demoted", isDemoted)
        settings.put("stores_shards", storesShards)
        settings.put("failure_domain", failureDomain?.rawValue)
        return settings
    }
}

extension Command {
    /// What a removal accepts.
    fileprivate var waivers: AuditedChange.Details {
        switch self {
        case .forgetPeer(_, true, _), .disk(.remove(_, true, _)): ["accept_loss": .text("true")]
        case .forgetPeer(_, _, true), .disk(.remove(_, _, true)): ["accept_weaker": .text("true")]
        default: [:]
        }
    }
}

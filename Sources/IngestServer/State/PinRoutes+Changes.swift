import ClusterCore
import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

extension PinRoutes {
    // MARK: Updating

    func update(_ target: Resolution, _ parameters: PinUpdateParameters, for call: APICall)
        async throws -> PinDocument
    {
        try await editor.checkIsWritable()
        let change = try await editor.change(from: parameters)
        let (root, token, caller) = (target.root, call.token, call.caller)
        let live = try await driver.read(.linearizable) { $0.claims(on: root).filter(\.isLive) }
        let permitted = live.filter { Permission.change.isGranted(to: token, on: $0) }
        let claims = permitted.filter { target.claim == nil || $0.id == target.claim?.id }
        if let shown = Claim.displayed(among: claims) {
            try Permission.change.check(
                token, name: change.name ?? shown.options.name, owner: shown.owner)
            let mayRemove = Permission.remove.isGranted(to: token, on: shown)
            let command = try await publisher.update(of: claims, with: change, mayRemove: mayRemove)
            try await editor.perform(
                command, changing: claims, by: caller,
                charging: { $0.charges(ofUpdating: claims, with: change) })
            return try await document(of: root, as: shown.id, seenBy: token)
        }
        // The command for a whole root would change the caller's other claims, or give it a plain pin.
        if !permitted.isEmpty || token?.isRestricted == true {
            try Self.checkVisible(target.claim.map { [$0] } ?? live, permit: .change, token)
            throw Self.notPinned(root)
        }
        try await editor.perform(.updatePin(root, change, by: caller), on: root, by: caller) {
            $0.charges(ofUpdating: root, with: change, by: caller)
        }
        return try await document(of: root, as: nil, seenBy: token)
    }

    // MARK: Restoring

    func restore(_ target: Resolution, expecting wanted: PinParameters, for call: APICall)
        async throws -> Response
    {
        let (found, isRestored) =
            try await restoreClaims(target, expecting: wanted, for: call)
        guard let document = found?.redacted(for: call.token) else {
            throw Problem(
                .pinNotFound,
                "\(target.root) is not pinned; upload it with POST /add, or add fetch=true to fetch it"
            )
        }
        guard wanted.isMet(by: document) else {
            throw Problem(
                .conflict,
                "\(target.root) is pinned with different options; add update=true to change them")
        }
        var response = try Response.json(document)
        response.headers[.pinRestored] = "\(isRestored)"
        return response
    }

    private func restoreClaims(
        _ target: Resolution, expecting wanted: PinParameters, for call: APICall
    ) async throws -> (PinDocument?, isRestored: Bool) {
        let token = call.token
        if let claim = target.claim, !claim.isLive {
            try Permission.change.check(token, name: claim.options.name, owner: claim.owner)
        }
        let restored = try await driver.read { try $0.claimsToRestore(target, wanted, for: token) }
        try await editor.restore(restored, by: call.caller)
        let document = try await driver.read { state -> PinDocument? in
            let visible = state.claims(addressedBy: target).filter {
                $0.isLive && token?.maySee($0.options) != false
            }
            let preferences: [(Claim) -> Bool] = [
                { claim in restored.contains { $0.id == claim.id } },
                { $0.owner == token?.owner && state.claim($0, meets: wanted) },
                { state.claim($0, meets: wanted) },
            ]
            let shown = preferences.compactMap { Claim.displayed(among: visible.filter($0)) }.first
            return shown.flatMap(state.pinDocument)
                ?? state.pin(for: target.root, as: target.claim?.id, seenBy: token).map {
                    PinDocument($0)
                }
        }
        return (document, !restored.isEmpty)
    }

    // MARK: Removing

    /// - Parameter sparesLive: Permanently deletes only claims that are already removed.
    func removePin(_ call: APICall, sparesLive: Bool = false) async throws -> Response {
        let window = try sparesLive ? nil : editor.undoWindow(of: call)
        let reach = try RemovalReach(of: call)
        let target = try await target(of: call, in: window == nil ? .pinnedOrRemoved : .pinned)
        try call.checkHasSeen(target)
        try await editor.checkIsWritable()
        let end = try await editor.end(ofUndoWindow: window, for: call.token)
        while true {
            do {
                return try await remove(
                    target, within: reach, until: end, sparesLive: sparesLive, for: call)
            } catch let error as CommandRefused where error.refusal == .catalog(.claimChanged) {
                // A concurrent request has deleted one of the claims, which this peer now knows.
            }
        }
    }

    private func remove(
        _ target: Resolution, within reach: RemovalReach, until end: LogTime?, sparesLive: Bool,
        for call: APICall
    ) async throws -> Response {
        let root = target.root
        let (claims, found) = try await driver.read { state -> ([Claim], PinDocument?) in
            let claims = try state.claimsToRemove(
                target, within: reach, for: call, isImmediate: end == nil, sparesLive: sparesLive)
            if let shown = Claim.displayed(among: claims) {
                var document = state.pinDocument(of: shown)
                document?.claims = claims.map { state.document(of: $0, removedUntil: end) }
                return (claims, document)
            }
            if sparesLive {
                throw Problem(.pinNotFound, "\(root) has no removed version or pin to delete")
            }
            try state.checkIsNoPartOfRoot(root, for: call.token)
            return ([], nil)
        }
        guard var document = found else { throw Self.notPinned(root) }
        try await editor.remove(claims, until: end)
        if let end { document.expireAt = WallTime(milliseconds: end.millisecondsSinceEpoch) }
        var response = try Response.json(document)
        response.headers[.pinClaims] = "\(claims.count)"
        return response
    }

    /// The claims on a root, or with `removal` those that such a removal would take.
    func listClaims(_ call: APICall) async throws -> Response {
        let removal = try call.query().first { $0.name == "removal" }.map { $0.value ?? "" }
        guard [nil, "undoable", "immediate", "removed"].contains(removal) else {
            throw Problem(.badParameter, "removal must be undoable, immediate or removed")
        }
        let isImmediate = removal != "undoable"
        let reach = try RemovalReach(of: call)
        let target = try await target(
            of: call, in: isImmediate ? .pinnedOrRemoved : .pinned, isWrite: removal != nil)
        let documents = try await driver.read { [token = call.token] state in
            let claims =
                try removal == nil
                ? state.claims(on: target.root).filter { token?.maySee($0.options) != false }
                : state.claimsToRemove(
                    target, within: reach, for: call, isImmediate: isImmediate,
                    sparesLive: removal == "removed")
            return claims.map { state.document(of: $0, removedUntil: $0.removal?.until) }
        }
        guard !documents.isEmpty else { throw Self.notPinned(target.root) }
        return try .lines(documents)
    }

    /// Explains why the token cannot act on a claim, unless that would reveal the claim.
    fileprivate static func checkVisible(
        _ claims: [Claim], permit permission: Permission, _ token: TokenRecord?
    ) throws {
        for claim in claims where token?.maySee(claim.options) != false {
            try permission.check(token, name: claim.options.name, owner: claim.owner)
        }
    }
}

extension PinsetState {
    fileprivate func document(of claim: Claim, removedUntil end: LogTime?) -> ClaimDocument {
        ClaimDocument(
            name: claim.options.name, version: claim.version?.number,
            tags: claim.version?.tags ?? [], owner: ownerName(claim.owner) ?? claim.owner,
            removedUntil: end.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) })
    }

    fileprivate func claim(_ claim: Claim, meets wanted: PinParameters) -> Bool {
        pinDocument(of: claim).map(wanted.isMet) ?? false
    }

    /// By CID, the caller's own last removal. An admin undoes another owner's to get the root back.
    fileprivate func claimsToRestore(
        _ target: Resolution, _ wanted: PinParameters, for token: TokenRecord?
    ) throws -> [Claim] {
        let removed = claims(addressedBy: target).filter { !$0.isLive }
        guard target.claim == nil else { return removed }
        let isPinned = claims(on: target.root).contains(where: \.isLive)
        let own = removed.filter {
            (token == nil || $0.owner == token?.owner)
                && Permission.change.isGranted(to: token, on: $0)
                && (!isPinned || claim($0, meets: wanted))
        }
        guard own.isEmpty, !isPinned else { return Claim.lastRemoved(among: own) }
        let permitted = removed.filter { Permission.change.isGranted(to: token, on: $0) }
        if permitted.isEmpty { try PinRoutes.checkVisible(removed, permit: .change, token) }
        return Claim.lastRemoved(among: permitted)
    }

    /// An immediate removal reaches removed claims once no live one is left.
    fileprivate func claimsToRemove(
        _ target: Resolution, within reach: RemovalReach, for call: APICall,
        isImmediate: Bool, sparesLive: Bool
    ) throws -> [Claim] {
        let token = call.token
        func isPermitted(_ claim: Claim) -> Bool {
            Permission.remove.isGranted(to: token, on: claim)
        }
        let addressed = claims(addressedBy: target).filter { !$0.isLive || !sparesLive }
        let removable = addressed.filter { $0.isLive || isImmediate }
        let permitted = removable.filter(isPermitted)
        guard !permitted.isEmpty else {
            try PinRoutes.checkVisible(removable, permit: .remove, token)
            return []
        }
        if isImmediate {
            try reach.checkImmediate(permitted, on: target.root, in: self)
            try checkIsMeant(target, by: call, sparesLive: sparesLive)
        }
        // Removed claims count, because the caller may have meant one of them.
        try reach.check(addressed.filter(isPermitted), on: target.root, in: self)
        return permitted.contains(where: \.isLive) ? permitted.filter(\.isLive) : permitted
    }

    /// Refuses the immediate removal of a version whose name may have meant another one.
    private func checkIsMeant(_ target: Resolution, by call: APICall, sparesLive: Bool) throws {
        guard let claim = target.claim, let id = claim.version?.dataset, let dataset = dataset(id)
        else { return }
        try RemovalReach.checkOwnerIsNamed(of: dataset, in: call, self)
        let newest = [dataset.name, "\(dataset.name)@\(VersionTag.latest)"]
        if !sparesLive, newest.contains(call.argument) {
            try RemovalReach.checkIsOnlyLatest(claim, in: self)
        }
    }

    fileprivate func checkIsNoPartOfRoot(_ cid: CID, for token: TokenRecord?) throws {
        guard storedRoot(cid) == nil, token?.mayListAllPins != false,
            let part = pins(for: cid).first, part.type != .meta
        else { return }
        throw Problem(
            .conflict,
            "\(cid) is a \(part.type.rawValue) of root \(part.root); unpin the root instead")
    }
}

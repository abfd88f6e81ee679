import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import UploadService

/// The routes for the versions of a dataset and their tags.
extension CatalogRoutes {
    var versionRoutes: [Route] {
        let (list, tag) = ("/catalog/{name}/versions", "/catalog/{name}/tags/{tag}")
        let one = list + "/{version}"
        return [
            route(.get, list, Self.readers, listVersions),
            route(.post, list, [.ingest], addVersion).honouring(.ifVersion),
            route(.get, one, Self.readers, accepting: [], showVersion),
            route(.delete, one, [.manage], accepting: ["keep-for", "if-version"], removeVersion)
                .honouring(.ifVersion),
            route(.post, one + "/restore", Self.writers, accepting: [], restoreVersion),
            route(.put, tag, Self.writers, accepting: ["version"], addTag),
            route(.delete, tag, [.manage], accepting: [], removeTag),
            route(
                .post, "/catalog/{name}/prune", Self.readers,
                accepting: RetentionParameters.names + ["keep-for", "purge", "dry-run"], prune),
        ]
    }

    /// Describes the present state of versions, and skips those that have been deleted.
    func documents(of claims: [Claim]) async throws -> [CatalogVersion] {
        let view = try await views.open()
        return try await view.assess(claims) { claim, assessor, state in
            state.claim(claim.id).flatMap { CatalogVersion($0, in: state, with: &assessor) }
        }
    }

    func document(of claim: Claim) async throws -> CatalogVersion {
        guard let document = try await documents(of: [claim]).first else {
            throw CommandRefused(refusal: .catalog(.claimChanged))
        }
        return document
    }

    func version(_ text: String, of dataset: Dataset, in scope: VersionScope) async throws
        -> Claim
    {
        guard let selector = VersionSelector(text) else {
            throw Problem(
                .badParameter,
                "'\(text.prefix(80))' is not a version; use a number, a tag or \(VersionTag.latest)"
            )
        }
        guard let claim = try await driver.read({ $0.version(selector, of: dataset.id, in: scope) })
        else {
            throw Problem(
                .unknownVersion(name: dataset.name, selector), resolving: dataset.name, owner: nil)
        }
        return claim
    }

    // MARK: Versions

    private func showVersion(_ call: APICall, _: CatalogParameters) async throws -> Response {
        let text = call.secondArgument
        let scope: VersionScope = text == VersionTag.latest ? .pinned : .pinnedOrRemoved
        let claim = try await version(text, of: dataset(of: call), in: scope)
        var document = try await document(of: claim)
        document.pin = try await views.monitor.addingVerification(to: document.pin, of: claim.id)
        return try .json(document)
    }

    private func addVersion(_ call: APICall) async throws -> Response {
        let items = try call.query()
        guard let root = items.first(where: { $0.name == "root" })?.value, !root.isEmpty else {
            throw Problem(.badParameter, "root is missing; specify the CID of a stored root")
        }
        let options = items.filter { !["root", "owner", "rollback"].contains($0.name) }
        let pin = try PinParameters(
            parsing: options + [QueryItem(name: "name", value: call.argument)], now: .now)
        let owner = try await ownerOfNewVersion(for: call)
        try Permission.change.check(call.token, name: pin.name, owner: owner)
        let cid = try CID(root)
        let source = try await rollbackSource(of: call, root: cid, owner: owner)
        let result = try await maker.rollingBack(to: source, pin, by: call.token, owner: owner) {
            try await maker.claim(cid, pin, by: call.token, owner: owner, source: source)
        }
        guard let claim = try await driver.read({ $0.claim(result.claim) }) else {
            throw CommandRefused(refusal: .catalog(.claimChanged))
        }
        return try .json(await document(of: claim))
    }

    /// The version whose attributes a rollback restores.
    private func rollbackSource(of call: APICall, root: CID, owner: String?) async throws -> Claim?
    {
        guard let item = try call.query().last(where: { $0.name == "rollback" }) else { return nil }
        let dataset = try await dataset(of: call, requiring: .change)
        let source = try await version(item.value ?? "", of: dataset, in: .pinned)
        guard dataset.owner == owner else {
            throw Problem(.badParameter, "'\(dataset.name)' has another owner; specify owner")
        }
        guard source.root == root else {
            throw Problem(
                .badParameter,
                "\(source.reference) has the root \(source.root); specify that as root"
            )
        }
        return source
    }

    /// Only an admin learns whether another owner exists.
    private func ownerOfNewVersion(for call: APICall) async throws -> String? {
        guard let selected = try call.selectedOwner() else { return call.token?.owner }
        guard call.caller.isAdmin else {
            return try await driver.read { $0.ownerIDs(matching: selected).first }
        }
        let owner = try await existingOwner(selected, for: call)
        guard owner != nil || call.token == nil else {
            throw Problem(
                .badParameter, "a new version needs an owner; transfer the dataset to one first")
        }
        return owner
    }

    private func removeVersion(_ call: APICall, _ parameters: CatalogParameters) async throws
        -> Response
    {
        let end = try await editor.end(ofUndoWindow: editor.undoWindow(of: call), for: call.token)
        let dataset = try await datasetToRemove(call)
        let claim = try await version(
            call.secondArgument, of: dataset, in: end == nil ? .pinnedOrRemoved : .pinned)
        if call.secondArgument == VersionTag.latest {
            try await driver.read { try RemovalReach.checkIsOnlyLatest(claim, in: $0) }
        }
        let document = try await document(of: claim)
        try await performRemoval(
            .removeClaims([claim.id], until: end, keeping: []), of: [claim], in: dataset,
            for: call, parameters)
        return try .json(document.removed(until: end))
    }

    private func restoreVersion(_ call: APICall, _: CatalogParameters) async throws -> Response {
        let claim = try await version(
            call.secondArgument, of: dataset(of: call, requiring: .change), in: .removedFirst)
        if !claim.isLive { try await editor.restore([claim], by: call.caller) }
        return try .json(await document(of: claim))
    }

    // MARK: Tags

    private func addTag(_ call: APICall, _ parameters: CatalogParameters) async throws -> Response {
        let claim = try await version(
            parameters.version ?? VersionTag.latest, of: dataset(of: call, requiring: .change),
            in: .pinned)
        let tag = call.secondArgument
        try await editor.perform(.addTag(claim.id, tag), changing: [claim], by: call.caller) { _ in
            guard let owner = claim.owner, claim.version?.tags.contains(tag) == false else {
                return [:]
            }
            return [owner: Charge(overheadByteCount: tag.utf8.count)]
        }
        return try .json(await document(ofPreserved: claim))
    }

    private func removeTag(_ call: APICall, _: CatalogParameters) async throws -> Response {
        let (id, tag) = (try await dataset(of: call, requiring: .remove).id, call.secondArgument)
        guard let claim = try await driver.read({ $0.version(.tag(tag), of: id) }) else {
            throw CommandRefused(refusal: .catalog(.unknownTag(String(tag.prefix(80)))))
        }
        try await editor.perform(.removeTag(id, tag), changing: [claim], by: call.caller)
        return try .json(await document(of: claim))
    }
}

extension CatalogVersion {
    /// A deleted version can only be described before its removal, so responses are built first.
    func removed(until end: LogTime?) -> CatalogVersion {
        var document = self
        document.removedUntil = end.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) }
        return document
    }
}

import Importer
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardReading

/// Resolves the references in requests: `CID`, `NAME`, `NAME@7` and `NAME@TAG` (RFC 0024).
package struct RootResolver: Sendable {
    /// Who resolves a reference, and for what.
    package struct Context: Sendable {
        var owner: String?
        let token: TokenRecord?
        var scope: VersionScope
        /// Fail instead of resolving a name from state that may be stale.
        var isWrite: Bool
        /// Routes that predate datasets report `bad-cid` and `conflict`.
        var usesReleasedCodes = true

        package init(_ call: APICall, in scope: VersionScope = .pinned, isWrite: Bool = false)
            throws
        {
            owner = try call.selectedOwner()
            token = call.token
            self.scope = scope
            self.isWrite = isWrite
        }
    }

    let driver: any ReplicatedState
    let reader: BlockReader
    /// Makes the local shards of newly applied roots readable.
    let makeReadable: @Sendable () async throws -> Void

    /// Replaces the name in a call's path by its root.
    ///
    /// A name with slashes can span several components. A component with an encoded slash is a
    /// complete reference.
    func resolveRoot(of call: inout APICall, isWrite: Bool) async throws {
        let slash = UInt8(ascii: "/")
        let further =
            call.argument.utf8.contains(slash) ? [] : call.subpath.prefix { !$0.contains(slash) }
        let parts = [call.argument] + further.map { String(decoding: $0, as: UTF8.self) }
        let found = try await resolve(
            parts.joined(separator: "/"), allowingPath: !further.isEmpty,
            Context(call, isWrite: isWrite))
        call.argument = found.root.description
        call.claim = found.claim?.id
        call.versionNumber = found.claim?.version?.number
        call.subpath.removeFirst(further.count - found.path.utf8.split(separator: slash).count)
    }

    package func resolve(_ reference: String, allowingPath: Bool = false, _ context: Context)
        async throws
        -> Resolution
    {
        let first = allowingPath ? String(reference.prefix { $0 != "/" }) : reference
        var cidError: CIDError?
        do {
            _ = try CID(first)
        } catch {
            cidError = error
        }
        // Another peer may have just acknowledged a newer version.
        var isCurrent = true
        if cidError != nil { isCurrent = await driver.catchUp(within: .seconds(2)) }
        guard isCurrent || !context.isWrite else { throw Self.staleState(reference) }
        let meanings: [Resolution]
        do {
            meanings = try await driver.read(.committed) {
                try $0.resolve(
                    reference, owner: context.owner, for: context.token, allowingPath: allowingPath,
                    in: context.scope)
            }
        } catch let error as ReferenceError {
            guard isCurrent else { throw Self.staleState(reference) }
            guard context.usesReleasedCodes, let cidError else {
                throw Problem(error, resolving: reference, owner: context.owner)
            }
            throw Self.releasedProblem(error, first, cidError, owner: context.owner)
        }
        return meanings.count == 1 ? meanings[0] : try await choose(among: meanings, of: reference)
    }

    /// Several prefixes of a path name datasets. Exactly one of them may have the next component.
    private func choose(among meanings: [Resolution], of reference: String) async throws
        -> Resolution
    {
        try await makeReadable()
        var possible: [Resolution] = []
        for meaning in meanings where try await hasNextComponent(meaning) {
            possible.append(meaning)
        }
        if possible.count == 1 { return possible[0] }
        let shown = "'\(reference.prefix(1024))'"
        guard !possible.isEmpty else {
            let names = meanings.map { "'\($0.name ?? "")'" }.joined(separator: " and ")
            throw Problem(.notFound, "\(shown) is in none of the datasets \(names)")
        }
        let choices = possible.map { meaning in
            let (name, path) = (meaning.name ?? "", meaning.path.prefix(1024))
            // A reference that has a version already cannot be made more specific.
            let root = reference.contains("@") ? "\(meaning.root)" : "\(name)@\(VersionTag.latest)"
            return "'\(root)\(path.isEmpty ? "" : "/")\(path)' for the dataset '\(name)'"
        }
        throw Problem(
            .ambiguousReference, "\(shown) is ambiguous; use \(choices.joined(separator: ", or "))")
    }

    private func hasNextComponent(_ meaning: Resolution) async throws -> Bool {
        guard let next = meaning.path.utf8.split(separator: UInt8(ascii: "/")).first else {
            return true
        }
        do {
            _ = try await reader.open(meaning.root).resolve([Array(next)], below: meaning.root)
            return true
        } catch is PathResolutionError {
            return false
        }
    }

    private static func staleState(_ reference: String) -> Problem {
        Problem(
            .unavailable,
            "cannot resolve the name '\(reference.prefix(255))': the replicated log is unreachable; "
                + "retry or use the CID")
    }

    private static func releasedProblem(
        _ error: ReferenceError, _ name: String, _ cidError: CIDError, owner: String?
    ) -> Problem {
        let problem = Problem(error, resolving: name, owner: owner)
        switch error {
        case .unknown:
            let owned = owner.map { " of owner '\($0.prefix(255))'" } ?? ""
            // Most names are not meant as a CID, so why they are none would only mislead.
            let isLikeCID = name.utf8.count >= 32
            let reason = isLikeCID ? "\(cidError)" : "not a CID"
            return Problem(
                .badCID,
                "no dataset\(owned) is named '\(name.prefix(255))', and it is \(reason); "
                    + "`ingest-cli dataset ls` lists the datasets")
        case .unknownVersion(_, .latest): return Problem(.badCID, problem.message)
        case .severalOwners: return Problem(.conflict, problem.message)
        case .unknownVersion: return problem
        }
    }
}

extension Problem {
    package init(_ error: ReferenceError, resolving reference: String, owner: String?) {
        switch error {
        case .unknown:
            let owned = owner.map { " of owner '\($0.prefix(255))'" } ?? ""
            self.init(
                .pinNotFound,
                "'\(reference.prefix(255))' is not a CID and names no dataset\(owned); "
                    + "`ingest-cli dataset ls` lists the datasets")
        case .unknownVersion(let name, let selector):
            let listing = "`ingest-cli versions` lists the versions"
            let missing =
                switch selector {
                case .latest:
                    "no version. If it was written through S3, run `ingest-cli commit \(name)`; "
                        + "`ingest-cli draft ls` lists its drafts"
                case .number(let number): "no version \(number); \(listing)"
                case .tag(let tag): "no version with the tag '\(tag)'; \(listing)"
                }
            self.init(
                .pinNotFound,
                "the dataset '\(name)' has \(missing), and `ingest-cli dataset restore` undoes a removal"
            )
        case .severalOwners(let name, let owners):
            self.init(
                .ambiguousReference,
                "the name '\(name)' has several owners (\(owners.joined(separator: ", "))); select "
                    + "one with --owner or ?owner=, or use the CID")
        }
    }
}

import DatasetEditing
import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ServiceLifecycle

/// Lists the versions of a dataset: all of them, those that changed a path, or new ones.
extension CatalogRoutes {
    /// Between two looks at this peer's own state.
    private static let pollInterval = Duration.milliseconds(50)

    func listVersions(_ call: APICall) async throws -> Response {
        let parameters = try VersionListParameters(parsing: call.query())
        let dataset = try await dataset(of: call)
        if let since = parameters.since {
            let claims = try await versions(of: dataset, after: since, parameters, for: call)
            return try await .lines(documents(of: claims))
        }
        guard let bound = parameters.after.map({ Int($0) }) ?? Int.max else {
            throw Problem.badCursor(parameters.after ?? "")
        }
        let found = try await driver.read {
            $0.versions(
                of: dataset.id, removed: parameters.isRemoved, below: bound,
                limit: parameters.limit + 1)
        }
        var page = Array(found.prefix(parameters.limit))
        let next = found.count > page.count ? page.last?.version?.number : nil
        if let path = parameters.path {
            let entries = try await entries(at: EditPath(path), in: found) + [nil]
            page = page.indices.filter { entries[$0] != entries[$0 + 1] }.map { page[$0] }
        }
        var response = try Response.lines(
            await driver.describeRemovals(of: documents(of: page), in: dataset, for: call.token))
        response.headers[.nextPage] = next?.description
        return response
    }

    /// What each version has at a path.
    private func entries(at path: EditPath, in claims: [Claim]) async throws -> [CID?] {
        var found: [CID?] = []
        for claim in claims {
            let tree = maker.editor.drafts.reader.tree(try await resolver.reader.open(claim.root))
            found.append(try await tree.entry(at: path, in: claim.root)?.cid)
        }
        return found
    }

    /// Oldest first. Returns none if the wait ends first, or the daemon stops.
    private func versions(
        of dataset: Dataset, after number: Int, _ parameters: VersionListParameters,
        for call: APICall
    ) async throws -> [Claim] {
        guard number <= dataset.lastNumber else {
            throw Problem(
                .conflict,
                "'\(dataset.name)' has only reached version \(dataset.lastNumber), not \(number), so "
                    + "it is not the dataset that was followed; continue with since=0")
        }
        let deadline = ContinuousClock.now + parameters.wait
        while true {
            let found = try await driver.read {
                $0.versions(of: dataset.id, after: number, limit: parameters.limit)
            }
            if found.isEmpty, .now < deadline, !Task.isShuttingDownGracefully {
                try await Task.sleep(for: Self.pollInterval)
                continue
            }
            guard let token = call.token, try await editor.owners.isRevoked(token: token.id) else {
                return found
            }
            throw Problem(.unauthorized, "the token has been revoked; ask for a new one")
        }
    }
}

import IngestAPI
import IngestClient

/// What the argument of a `dataset` command addresses: a whole dataset, or one of its versions.
struct DatasetTarget: Equatable {
    var dataset: DatasetAddress
    /// `nil` for the whole dataset.
    var version: String?

    init(
        _ text: String, owner: String?, in scope: ReferenceScope = .pinned, _ client: ServiceClient
    )
        async throws
    {
        try await self.init(
            text, owner: owner,
            resolve: { try await client.resolve(text, owner: owner, in: scope) },
            lookUp: { _ = try await client.catalogEntry($0) })
    }

    /// - Parameter lookUp: Throws unless a dataset has exactly this name.
    init(
        _ text: String, owner: String?, resolve: () async throws -> ResolutionDocument,
        lookUp: (DatasetAddress) async throws -> Void
    ) async throws {
        var target = (dataset: DatasetAddress(text, owner: owner), version: String?.none)
        if text.utf8.contains(UInt8(ascii: "@")) {
            do {
                let found = try await resolve()
                if let name = found.name, name != text {
                    let dataset = DatasetAddress(name, owner: found.owner ?? owner)
                    target = (dataset, found.version?.description ?? "latest")
                }
            } catch ClientError.refused(let unresolved)
                where [400, 404].contains(unresolved.status)
            {
                // A dataset without a live version has a name, but no root.
                do {
                    try await lookUp(target.dataset)
                } catch let error as ClientError where error.errorCode == .pinNotFound {
                    throw ClientError.refused(unresolved)
                }
            }
        }
        (dataset, version) = target
    }
}

extension CatalogVersion {
    /// `NAME@7`.
    var reference: String { "\(pin.name)@\(version)" }
}

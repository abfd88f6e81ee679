import IngestAPI

extension ServiceClient {
    /// Pinned roots with their sizes and health. A selection by name or owner is newest first.
    package func datasets(named name: String?, owner: String?) async throws -> [DatasetDocument] {
        var datasets: [DatasetDocument] = []
        var seen: Set<String> = []
        var next: String?
        repeat {
            let query = [
                QueryItem(name: "name", value: name), QueryItem(name: "owner", value: owner),
                QueryItem(name: "after", value: next),
            ]
            let found: (values: [DatasetDocument], next: String?) = try await page(
                APIPath.datasets, query.filter { $0.value != nil })
            // A listing starts over if the root at its cursor is removed.
            datasets += found.values.filter { seen.insert($0.root).inserted }
            next = found.next
        } while next != nil
        return datasets
    }

    /// - Parameter peers: IDs of peers to treat as failed.
    package func dataset(_ root: String, owner: String? = nil, without peers: [String] = [])
        async throws
        -> DatasetDocument
    {
        try await get(
            APIPath.dataset(escaped(root)),
            Self.items(["owner": owner]) + peers.map { QueryItem(name: "without", value: $0) })
    }
}

import IngestAPI

extension ServiceClient {
    /// The disks of all peers.
    package func disks() async throws -> [DiskDocument] {
        try await page(APIPath.disks).values
    }

    package func setDraining(disk id: String, _ isDraining: Bool) async throws {
        let path = APIPath.disk(escaped(id)) + "/drain"
        _ = try await call(request(isDraining ? .POST : .DELETE, path))
    }

    /// What the data on a disk survives with and without it.
    package func drainOutlook(disk id: String) async throws -> DrainDocument {
        try await get(APIPath.disk(escaped(id)) + "/drain")
    }

    /// The same for all disks of a peer.
    package func drainOutlook(peer id: String) async throws -> DrainDocument {
        try await get(APIPath.drain(escaped(id)))
    }

    static func removalQuery(acceptingLoss: Bool, acceptingWeaker: Bool) -> [QueryItem] {
        (acceptingLoss ? [QueryItem(name: "accept-loss", value: "true")] : [])
            + (acceptingWeaker ? [QueryItem(name: "accept-weaker", value: "true")] : [])
    }

    /// - Parameters:
    ///   - acceptingLoss: Also if the cluster needs its files.
    ///   - acceptingWeaker: Also if their copies survive fewer failures than they could.
    package func removeDisk(_ id: String, acceptingLoss: Bool, acceptingWeaker: Bool) async throws {
        let query = Self.removalQuery(
            acceptingLoss: acceptingLoss, acceptingWeaker: acceptingWeaker)
        _ = try await call(request(.DELETE, APIPath.disk(escaped(id)), query))
    }
}

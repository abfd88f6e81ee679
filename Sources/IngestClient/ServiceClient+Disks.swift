import IngestAPI

extension ServiceClient {
    /// The disks of all peers.
    package func disks() async throws -> [DiskDocument] {
        do {
            return try await page(APIPath.disks).values
        } catch let error as ClientError where error.errorCode == .pathUnknown {
            throw ClientError.refused(
                ErrorDocument(
                    .upgradeRequired,
                    "the daemon at \(address) is too old to have disks; use `ingest-cli peers`"))
        }
    }

    package func setDraining(disk id: String, _ isDraining: Bool) async throws {
        let path = APIPath.disk(escaped(id)) + "/drain"
        _ = try await call(request(isDraining ? .POST : .DELETE, path))
    }

    /// - Parameter acceptingLoss: Also if the cluster needs its files.
    package func removeDisk(_ id: String, acceptingLoss: Bool) async throws {
        let query = acceptingLoss ? [QueryItem(name: "accept-loss", value: "true")] : []
        _ = try await call(request(.DELETE, APIPath.disk(escaped(id)), query))
    }
}

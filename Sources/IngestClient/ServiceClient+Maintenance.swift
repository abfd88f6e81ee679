import IngestAPI

extension ServiceClient {
    /// Postpones the repair of the peers' files and the replacement of their votes.
    package func beginMaintenance(_ ids: [String], for duration: String) async throws
        -> MaintenanceDocument
    {
        let query = [QueryItem(name: "for", value: duration)]
        return try decoded(try await call(request(.POST, maintenancePath(ids), query)).bytes)
    }

    package func endMaintenance(_ ids: [String]) async throws {
        _ = try await call(request(.DELETE, maintenancePath(ids)))
    }

    /// Excludes a peer from voting, or allows it again. The vote moves afterwards.
    package func setDemoted(_ id: String, _ isDemoted: Bool) async throws {
        _ = try await call(
            request(isDemoted ? .POST : .DELETE, APIPath.peer(escaped(id)) + "/demote"))
    }

    private func maintenancePath(_ ids: [String]) -> String {
        APIPath.peer(escaped(ids.joined(separator: ","))) + "/maintenance"
    }
}

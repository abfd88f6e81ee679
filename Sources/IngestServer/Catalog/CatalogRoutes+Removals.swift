import IngestAPI
import PeerRuntime
import Pinset

/// The conditions on the removal of a version or a dataset.
extension CatalogRoutes {
    /// Performs a removal if the call's `if-version` and `If-Match` hold.
    ///
    /// - Parameter claims: The versions that the command removes.
    func performRemoval(
        _ command: CatalogCommand, of claims: [Claim], in dataset: Dataset, for call: APICall,
        _ parameters: CatalogParameters
    ) async throws {
        let created = WallTime(milliseconds: dataset.createdAt.millisecondsSinceEpoch)
        let tag = CatalogEntry.removalTag(created: created, lastVersion: dataset.lastNumber)
        let tags = try call.requiredTags().flatMap { $0.isAny ? nil : $0 }
        guard tags?.lists(tag) != false else { throw Self.changed(dataset) }
        guard tags != nil || parameters.expectedVersion != nil else {
            return try await editor.performRemoval([.catalog(command)], of: claims)
        }
        let condition = DatasetCondition(
            dataset.id, newestVersion: parameters.expectedVersion,
            lastNumber: tags == nil ? nil : dataset.lastNumber)
        do {
            let guarded = try await driver.read { state -> CatalogCommand in
                do throws(Refusal) {
                    try state.check(condition)
                } catch {
                    throw CommandRefused(refusal: error)
                }
                return state.hasConditionalRemovals ? .requiring(condition, command) : command
            }
            try await editor.performRemoval([.catalog(guarded)], of: claims)
        } catch let error as CommandRefused {
            guard case .catalog(.versionConflict) = error.refusal else { throw error }
            throw Self.changed(dataset)
        }
    }

    private static func changed(_ dataset: Dataset) -> Problem {
        Problem(
            .versionConflict,
            "the dataset '\(dataset.name)' has changed since the request was made; nothing was "
                + "removed, so check `ingest-cli versions` and repeat the command")
    }
}

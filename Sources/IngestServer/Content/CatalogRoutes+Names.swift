import DatasetEditing
import IngestAPI
import PeerRuntime
import Pinset

/// Second readings of a name that matches no dataset.
extension CatalogRoutes {
    /// Explains a version's reference where a request needs the name of a whole dataset.
    func checkIsNoVersion(_ name: String, owner: String?, for token: TokenRecord?) async throws {
        let version = try await driver.read {
            // If this fails too, the caller reports that the name is unknown.
            try? $0.resolve(name, owner: owner, for: token).first?.claim
        }
        guard let dataset = version?.options.name else { return }
        throw Problem(
            .pinNotFound,
            "'\(name.prefix(400))' is a version, but this applies to a whole dataset; specify '\(dataset)'"
        )
    }

    /// The target of `set/lib@latest/x` if `set` has an entry `lib@latest`, which is how reads take it.
    ///
    /// - Parameter location: Of the dataset `set/lib`, which does not exist.
    func unmarkedTarget(
        of location: DatasetLocation, owner: String?, for token: TokenRecord?,
        describe: (DatasetLocation, Dataset) async throws -> EditTargetDocument
    ) async throws -> EditTargetDocument? {
        var found: [(whole: DatasetLocation, dataset: Dataset)] = []
        for (entry, whole) in location.unmarkedReadings {
            do {
                let dataset = try await driver.read {
                    try $0.resolveDataset(entry.name, owner: owner, for: token)
                }
                if try await describe(entry, dataset).entry != nil {
                    found.append((whole, dataset))
                }
            } catch ReferenceError.unknown, EditError.typeConflict {
                continue
            } catch let error as ReferenceError {
                throw Problem(error, resolving: entry.name, owner: owner)
            }
        }
        guard let first = found.first else { return nil }
        guard found.count == 1 else {
            throw DatasetLocation.Failure.ambiguous(
                "\(first.whole.name)/\(first.whole.path)",
                choices: found.map { "“\($0.whole.name)@latest/\($0.whole.path)”" })
        }
        return try await describe(first.whole, first.dataset)
    }
}

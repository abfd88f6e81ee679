import IngestAPI
import IngestClient

/// Points out new versions that are probably not what the user meant.
struct DatasetWarnings {
    let client: ServiceClient
    let name: String
    /// The newest version before the add.
    let previous: CatalogVersion?

    /// The versions are already committed, so a failed check does not fail the command.
    func show(for added: [AddedVersion]) async {
        guard let newest = added.map(\.version).max() else { return }
        if added.count > 1 {
            Console.notify(
                "each path is a version, and '\(name)' means only \(name)@\(newest); "
                    + "use -w to store several paths as one version")
        }
        await NameWarning.show(for: name, client)
        guard let previous, Self.hasFiles(previous) else { return }
        do {
            for version in added where version.created {
                let stored = try await client.catalogVersion(
                    "\(version.version)", of: DatasetAddress(name))
                if Self.hasFiles(stored) { continue }
                Console.shared.warn(
                    "\(stored.reference) has no files, unlike \(previous.reference); check that "
                        + "the source is mounted")
            }
        } catch {
            let cause = (error as? ClientError)?.cause ?? "interrupted"
            Console.shared.warn("the data is stored, but the check of its files failed: \(cause)")
        }
    }

    /// The files of a CAR may not have been counted.
    private static func hasFiles(_ version: CatalogVersion) -> Bool {
        (version.pin.files ?? version.pin.logicalBytes) > 0
    }
}

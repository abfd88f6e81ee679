import IngestAPI
import IngestClient

/// Points out new versions that are probably not what the user meant.
struct DatasetWarnings {
    let client: ServiceClient
    let name: String
    /// The dataset before the add.
    let entry: CatalogEntry?

    /// The version is already committed, so a failed check does not fail the command.
    func show(for added: AddedVersion) async {
        guard let previous = entry?.latest, added.created else { return }
        do {
            let stored = try await client.catalogVersion(
                "\(added.version)", of: DatasetAddress(added.name))
            if let text = Self.message(for: stored, after: previous) { Console.shared.warn(text) }
        } catch {
            let cause = (error as? ClientError)?.cause ?? "interrupted"
            Console.shared.warn("the data is stored, but the check of its files failed: \(cause)")
        }
    }

    /// Describes a version whose files have lost all content.
    static func message(for version: CatalogVersion, after previous: CatalogVersion) -> String? {
        guard previous.pin.logicalBytes > 0, version.pin.logicalBytes == 0, version.pin.files != 0
        else { return nil }
        return "\(version.reference) has only empty files, unlike \(previous.reference); check "
            + "the program that writes them"
    }
}

import HTTPTypes
import Hummingbird
import IngestAPI
import Pinset

extension APICall {
    /// The number in `If-Match`, with which a client names the version or draft that it has seen.
    ///
    /// Any other value is ignored, as in the releases that ignore the field.
    var expectedNumber: Int? {
        guard let text = request.headers[.ifMatch], text.count > 2, text.hasPrefix("\""),
            text.hasSuffix("\"")
        else { return nil }
        return Int(text.dropFirst().dropLast())
    }

    /// Refuses a removal whose client has seen another dataset of this name, or fewer versions.
    func checkHasSeen(_ dataset: Dataset) throws {
        guard let seen = request.headers[.ifMatch], seen.hasPrefix(CatalogEntry.removalTagPrefix)
        else { return }
        let created = WallTime(milliseconds: dataset.createdAt.millisecondsSinceEpoch)
        guard seen != CatalogEntry.removalTag(created: created, lastVersion: dataset.lastNumber)
        else { return }
        throw Problem(
            .versionConflict,
            "the dataset '\(dataset.name)' has changed since the request was made; nothing was "
                + "removed, so check `ingest-cli versions` and repeat the command")
    }
}

import IngestAPI

/// A waiting upload endangers no committed data, so it is a note and not an issue.
extension HealthModel {
    private static let namedUploadCount = 5

    var uploadNotes: [String] {
        let count = observed.roots.misplacedUploadShards
        let misplaced =
            "\(count.counting("shard")) of open uploads misplaced: another failure could make their "
            + "clients send them again; repair moves those of resumable uploads once all servers are up"
        return waitingNotes + (count > 0 ? [misplaced] : [])
    }

    private var waitingNotes: [String] {
        let waiting = observed.waitingUploads
        let notes = waiting.prefix(Self.namedUploadCount).compactMap(\.waiting?.note)
        let others = waiting.count - notes.count
        guard others > 0 else { return notes }
        return notes + ["\(others.counting("other upload")) waiting; see `ingest-cli uploads`"]
    }
}

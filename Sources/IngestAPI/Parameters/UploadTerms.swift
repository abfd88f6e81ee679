/// What a client says about the terms of an upload (RFC 0046).
///
/// It travels in headers, because releases up to 0.7.0 refuse unknown parameters.
package struct UploadTerms: Equatable, Sendable, Codable {
    package static let datasetHeader = "Upload-Dataset"
    package static let renewalHeader = "Upload-New-Terms"
    package static let pipeHeader = "Upload-Piped"
    package static let holdHeader = "Upload-Holds-Base"

    /// The ID of the dataset that the name meant when the command began.
    package var dataset: Int?
    /// The upload takes only the shards of the one that it continues, and is admitted as a new one.
    package var areNew = false
    /// The sender did not know the length in advance, so empty content may mean a failed producer.
    /// Optional, because the journals of releases up to 0.9.0 lack it.
    package var isPiped: Bool?
    /// The upload has no content, and keeps its base for the one that continues it. Optional,
    /// because the journals of releases up to 0.10.0 lack it.
    package var holdsBase: Bool?

    package init() {}

    package var headers: [(String, String)] {
        (dataset.map { [(Self.datasetHeader, "\($0)")] } ?? [])
            + (areNew ? [(Self.renewalHeader, "?1")] : [])
            + (isPiped == true ? [(Self.pipeHeader, "?1")] : [])
            + (holdsBase == true ? [(Self.holdHeader, "?1")] : [])
    }
}

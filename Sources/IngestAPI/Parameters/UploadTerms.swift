/// What a client says about the terms of an upload (RFC 0046).
///
/// It travels in headers, because releases up to 0.7.0 refuse unknown parameters.
package struct UploadTerms: Equatable, Sendable, Codable {
    package static let datasetHeader = "Upload-Dataset"
    package static let renewalHeader = "Upload-New-Terms"

    /// The ID of the dataset that the name meant when the command began.
    package var dataset: Int?
    /// The upload takes only the shards of the one that it continues, and is admitted as a new one.
    package var areNew = false

    package init() {}

    package var headers: [(String, String)] {
        (dataset.map { [(Self.datasetHeader, "\($0)")] } ?? [])
            + (areNew ? [(Self.renewalHeader, "?1")] : [])
    }
}

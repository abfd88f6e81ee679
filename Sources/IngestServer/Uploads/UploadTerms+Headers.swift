import HTTPTypes
import IngestAPI

extension UploadTerms {
    init(_ headers: HTTPFields) throws {
        self.init()
        let value = { (name: String) in HTTPField.Name(name).flatMap { headers[$0] } }
        areNew = value(Self.renewalHeader).map(UploadFields.isTrue) ?? false
        if value(Self.holdHeader).map(UploadFields.isTrue) == true { holdsBase = true }
        // A client that buffers a pipe sends a length, so it marks the pipe instead.
        let isMarked = value(Self.pipeHeader).map(UploadFields.isTrue) ?? false
        if isMarked || !Self.declaresLength(headers) { isPiped = true }
        guard let text = value(Self.datasetHeader) else { return }
        guard let id = Int(text), id > 0 else {
            throw Problem(.badRequest, "\(Self.datasetHeader) must be the id of GET /catalog/NAME")
        }
        dataset = id
    }

    /// Whether a request that begins an upload has the length of all of its content.
    private static func declaresLength(_ headers: HTTPFields) -> Bool {
        guard headers[.contentEncoding]?.lowercased() ?? "identity" == "identity" else {
            return false
        }
        if headers.contains(.uploadLength) { return true }
        return headers.contains(.contentLength) && !headers.contains(.uploadDeferLength)
            && headers[.uploadComplete].map(UploadFields.isTrue) != false
    }
}

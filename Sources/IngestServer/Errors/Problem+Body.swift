import IngestAPI

/// Whether a response has ipfs-cluster's shape or Kubo's.
package enum AnswerDialect: Sendable {
    case cluster
    case kubo
}

extension Problem {
    /// The JSON of this error in the shape of the Pinning Service API.
    var pinningServiceBody: [UInt8] {
        let reason = code.rawValue.uppercased().split(separator: "-").joined(separator: "_")
        var bytes = Array(#"{"error":{"reason":"\#(reason)","details":"#.utf8)
        JSONText.appendString(Redaction.redact(message).utf8, to: &bytes)
        return bytes + "}}".utf8
    }

    /// The JSON of this error, without a line feed.
    package func body(dialect: AnswerDialect, instance: String?, requestID: String?) -> [UInt8] {
        let message = Redaction.redact(self.message)
        do {
            switch dialect {
            case .cluster:
                var document = ErrorDocument(
                    code, message, instance: instance, requestID: requestID)
                document.code = status.code
                document.status = status.code
                document.expectedOffset = uploadOffsets?.expected
                document.providedOffset = uploadOffsets?.provided
                return try JSONBody.encode(document)
            case .kubo:
                return try JSONBody.encode(KuboErrorDocument(code, message))
            }
        } catch {
            preconditionFailure("an error is strings and numbers, which JSON can hold: \(error)")
        }
    }
}

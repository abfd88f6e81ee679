/// Why a multipart body was refused, and where.
package struct MultipartError: Error, Equatable, CustomStringConvertible {
    package let problem: MultipartProblem
    /// Bytes of the body before the place where the problem was noticed.
    package let bodyOffset: UInt64
    /// Parts begun before the problem, the one it is in included.
    package let partNumber: Int
    /// The part number within a nested body, if the problem is in one; 0 before its first part.
    package var nestedPartNumber: Int?

    package var description: String {
        var place = partNumber == 0 ? "" : ", part \(partNumber)"
        if let nestedPartNumber {
            place += nestedPartNumber == 0 ? ", nested body" : ", nested part \(nestedPartNumber)"
        }
        return "multipart body, byte \(bodyOffset)\(place): \(problem)"
    }
}

/// What is wrong with a multipart body.
package enum MultipartProblem: Error, Equatable, CustomStringConvertible {
    case emptyBody
    case boundaryNotFound(skippedByteCount: Int)
    case bodyCutInBoundary
    case bodyCutInHead
    case finalBoundaryMissing
    case textAfterBoundary
    case paddingTooLong(limit: Int)
    case epilogueTooLong(limit: Int)
    case bareLineFeed
    case headMissing
    case headTooLong(limit: Int)
    case tooManyHeaderFields(limit: Int)
    case tooManyParts(limit: Int)
    case controlByteInHead(UInt8)
    case foldedHeaderField
    case headerFieldWithoutColon
    case headerFieldName
    case headerFieldTwice(String)
    case dispositionMissing
    case headerValue(field: String, HeaderValueError)
    case transferEncoding(String)

    package var description: String {
        switch self {
        case .emptyBody:
            "the body is empty; send at least one file part"
        case .boundaryNotFound(let skipped):
            "no boundary line in \(skipped) bytes; the boundary in Content-Type must be the one "
                + "used in the body"
        case .bodyCutInBoundary:
            "the body is truncated inside a boundary line; retry the upload"
        case .bodyCutInHead:
            "the body is truncated inside a part header; retry the upload"
        case .finalBoundaryMissing:
            "the body is truncated before the final boundary; retry the upload"
        case .textAfterBoundary:
            "unexpected text after a boundary; only spaces, tabs and CRLF may follow"
        case .paddingTooLong(let limit):
            "more than \(limit) spaces and tabs after a boundary"
        case .epilogueTooLong(let limit):
            "more than \(limit) bytes after the final boundary"
        case .bareLineFeed:
            "a line ends with a bare LF; multipart bodies require CRLF"
        case .headMissing:
            "the part has no header; it needs at least Content-Disposition"
        case .headTooLong(let limit):
            "the part header exceeds \(limit) bytes"
        case .tooManyHeaderFields(let limit):
            "the part has more than \(limit) header fields"
        case .tooManyParts(let limit):
            "the body has more than \(limit) parts; split it into several uploads"
        case .controlByteInHead(let byte):
            "the part header contains a control character (byte \(byte)); percent-encode it"
        case .foldedHeaderField:
            "folded headers are not supported; put each header on a single line"
        case .headerFieldWithoutColon:
            "a header line of the part has no colon"
        case .headerFieldName:
            "a part header name is empty or contains invalid characters"
        case .headerFieldTwice(let name):
            "the part has more than one \(name) header"
        case .dispositionMissing:
            "the part has no Content-Disposition header"
        case .headerValue(let field, let error):
            "invalid \(field) header: \(error)"
        case .transferEncoding(let name):
            "Content-Transfer-Encoding \(name) is not supported; send the content unencoded"
        }
    }
}

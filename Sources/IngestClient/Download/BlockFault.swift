import FileImport
import IngestAPI

/// Why one block cannot be read, as opposed to a failure of the client or its connection.
package enum BlockFault: String, Encodable, Sendable {
    case damaged, missing
    /// The peers that may hold it are unreachable.
    case unavailable

    package init?(_ error: any Error) {
        switch error {
        case VerificationError.wrongBytes, DownloadError.corrupt: self = .damaged
        case ClientError.refused(let document) where document.status == 404: self = .missing
        case let error as ClientError where error.errorCode == .internalError: self = .damaged
        case let error as ClientError where error.errorCode == .unavailable: self = .unavailable
        default: return nil
        }
    }
}

/// A file or directory with a block that cannot be read.
package struct UnreadablePath: Encodable, Equatable {
    /// Relative to the root; `.` for the root itself.
    package let path: String
    package let reason: BlockFault

    package init(_ names: [[UInt8]], _ reason: BlockFault) {
        path = RawPath(names: names).description
        self.reason = reason
    }
}

extension RawPath {
    /// A relative path; `.` if there are no names.
    package init(names: [[UInt8]]) {
        let joined = Array(names.joined(separator: [UInt8(ascii: "/")]))
        self.init(bytes: names.isEmpty ? Array(".".utf8) : joined)
    }
}

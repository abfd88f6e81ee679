import FileImport
import IngestAPI
import IngestClient

/// Why one block cannot be read, as opposed to a failure of the client or its connection.
enum BlockFault: String, Encodable {
    case damaged, missing
    /// The peers that may hold it are unreachable.
    case unavailable

    init?(_ error: any Error) {
        switch error {
        case VerificationError.wrongBytes: self = .damaged
        case let outcome as CommandOutcome where outcome.code == .verificationFailed:
            self = .damaged
        case ClientError.refused(let document) where document.status == 404: self = .missing
        case let error as ClientError where error.errorCode == .internalError: self = .damaged
        case let error as ClientError where error.errorCode == .unavailable: self = .unavailable
        default: return nil
        }
    }
}

/// A file or directory with a block that cannot be read.
struct UnreadablePath: Encodable, Equatable {
    /// Relative to the root; `.` for the root itself.
    let path: String
    let reason: BlockFault

    init(_ names: [[UInt8]], _ reason: BlockFault) {
        path = RawPath(names: names).description
        self.reason = reason
    }
}

extension RawPath {
    /// A relative path; `.` if there are no names.
    init(names: [[UInt8]]) {
        let joined = Array(names.joined(separator: [UInt8(ascii: "/")]))
        self.init(bytes: names.isEmpty ? Array(".".utf8) : joined)
    }
}

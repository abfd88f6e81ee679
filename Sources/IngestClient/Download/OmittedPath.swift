import FileImport
import Glibc
import Importer
import PosixIO

/// An entry that `--keep-going` did not save as it is stored.
package struct OmittedPath: Encodable, Equatable, Sendable {
    package enum Reason: String, Encodable, Sendable {
        case damaged, missing, unavailable
        case collision, exists, unwritable, unsupported
        /// The content was saved, without its mode or time.
        case attributes
    }

    /// Errors that every following entry would get too.
    private static let fatalCodes: Set<Int32> = [
        ENOSPC, EDQUOT, EROFS, EMFILE, ENFILE, ENOMEM, ESTALE, ENOTCONN,
    ]

    /// Relative to the root; `.` for the root itself.
    package let path: String
    package let reason: Reason
    /// The error's message; `nil` if a block cannot be read.
    package let detail: String?

    init(_ names: [[UInt8]], _ reason: Reason, detail: String? = nil) {
        path = RawPath(names: names).description
        self.reason = reason
        self.detail = detail
    }

    /// - Returns: `nil` if the error concerns the whole download.
    init?(_ names: [[UInt8]], after error: any Error) {
        switch BlockFault(error) {
        case .damaged?: self.init(names, .damaged)
        case .missing?: self.init(names, .missing)
        case .unavailable?: self.init(names, .unavailable)
        case nil:
            guard let reason = Self.reason(for: error) else { return nil }
            self.init(names, reason, detail: "\(error)")
        }
    }

    private static func reason(for error: any Error) -> Reason? {
        switch error {
        case is NameCollision: .collision
        case is NameTaken, is DirectoryInTheWay, is SpecialFileInTheWay: .exists
        case is UnsupportedContent, is DAGReadError, VerificationError.badEntryName: .unsupported
        case let error as IOError where !fatalCodes.contains(error.code ?? 0): .unwritable
        default: nil
        }
    }
}

/// Two entries of one directory have names that the destination cannot keep apart.
struct NameCollision: Error, CustomStringConvertible {
    let path: RawPath

    var description: String {
        "cannot save \(path): the destination treats its name and that of another entry as the "
            + "same; use a case-sensitive file system, or omit it with --exclude or --keep-going"
    }
}

/// An update would have to replace a directory that has entries.
struct DirectoryInTheWay: Error, CustomStringConvertible {
    let path: String

    var description: String {
        "\(path) is a file in this version, but the local directory is not empty; move it away, or "
            + "use --delete, which spares excluded paths and, without --hidden, dotfiles"
    }
}

/// An update would have to replace a device, a FIFO or a socket.
struct SpecialFileInTheWay: Error, CustomStringConvertible {
    let path: String

    var description: String {
        "\(path) is a device, FIFO or socket, which an update does not replace; move it away or "
            + "exclude it, or write into it with ingest-cli cat"
    }
}

import FileImport
import Multiformats
import PosixIO
import Synchronization

/// Decides whether an error stops a download, and lists the entries that it continued without.
package final class OmissionLog: Sendable {
    private let keepsGoing: Bool
    private let log = PathLog()
    /// Locked, because entries are saved concurrently.
    private let firstUnreadable = Mutex<RawPath?>(nil)

    init(keepsGoing: Bool) { self.keepsGoing = keepsGoing }

    var isEmpty: Bool { log.isEmpty }

    /// The entry whose unreadable block has stopped the download.
    package var unreadablePath: RawPath? { firstUnreadable.withLock(\.self) }

    /// - Throws: `error`, unless it concerns one entry and the download continues without it.
    func omit(_ path: [[UInt8]], after error: any Error) throws {
        if !keepsGoing, BlockFault(error) != nil {
            firstUnreadable.withLock { $0 = $0 ?? RawPath(names: path) }
        }
        guard keepsGoing, let omitted = OmittedPath(path, after: error) else { throw error }
        try add(path, omitted.reason, detail: omitted.detail)
    }

    /// An entry whose content is complete is kept even if the disk refuses its mode or time.
    func settingAttributes(of path: [[UInt8]], _ body: () throws -> Void) throws {
        do {
            try body()
        } catch let error as IOError where keepsGoing && !error.isNoSpace && !error.isDamage {
            // NFS flushes a file before it sets attributes, so those errors concern the content.
            try add(path, .attributes, detail: "\(error)")
        }
    }

    /// Passes on the omitted entries, sorted by path. Call it once.
    package func replay(_ body: (OmittedPath) throws -> Void) throws {
        try log.replay { path, cursor in
            let word = String(decoding: try cursor.run(), as: UTF8.self)
            let detail = cursor.isAtEnd ? nil : String(decoding: try cursor.run(), as: UTF8.self)
            guard let reason = OmittedPath.Reason(rawValue: word) else { throw ByteCursorError() }
            try body(OmittedPath(path, reason, detail: detail))
        }
    }

    private func add(_ path: [[UInt8]], _ reason: OmittedPath.Reason, detail: String?) throws {
        var payload: [UInt8] = []
        payload.appendRun(Array(reason.rawValue.utf8))
        if let detail { payload.appendRun(Array(detail.utf8)) }
        try log.add(path, payload)
    }
}

import FileImport
import Glibc
import PosixIO

/// Makes the updates of one destination run one after another, also on different machines.
struct UpdateTurn {
    /// `nil` if the directory accepts no new file. An update may still find nothing to do, or delete.
    private let lease: OutputLease?
    private let path: RawPath

    /// Waits until no other update is running.
    ///
    /// - Parameter name: The entry of `parent` to update; `nil` for that directory itself.
    init(of name: [UInt8]?, in parent: Directory, shownAs path: RawPath, notify: NoticeHandler)
        async throws
    {
        self.path = path
        do {
            lease = try await Self.wait(for: PartialName.updateOwner(of: name), in: parent) {
                notify("waiting for another update of \(path) to end")
            }
        } catch let error as IOError
            where error.isNoSpace || [EACCES, EPERM, EROFS].contains(error.code)
        {
            lease = nil
        }
    }

    /// - Throws: If this process was suspended for so long that another update took over.
    func check() throws {
        guard try lease?.isHeld == false else { return }
        throw DownloadError.failed("another update of \(path) took over; run the command again")
    }

    func end() throws {
        try check()
        try lease?.release()
    }

    private static func wait(for name: [UInt8], in parent: Directory, announce: () -> Void)
        async throws -> OutputLease
    {
        let timing = OutputLease.Timing()
        var isAnnounced = false
        while true {
            if let lease = try OutputLease(name, in: parent, timing: timing) { return lease }
            if try OutputLease.removeIfUnlocked(name, in: parent) { continue }
            if !exchange(&isAnnounced, with: true) { announce() }
            _ = try await OutputLease.expire(name, in: parent, timing: timing)
        }
    }
}

import Glibc
import PosixIO

/// The file or directory that holds a download until it is complete.
///
/// A resumable download uses a visible name and a lease. Other downloads use a hidden name that
/// belongs to this machine.
struct PartialOutput: Sendable {
    let parent: Directory
    let name: [UInt8]
    /// Holds the lock. Writable if the output is a file.
    let file: FileDescriptor
    /// Whether an earlier run created it.
    let isContinued: Bool
    let sync: OutputSync
    /// `nil` if the entries of the output are merged into `parent`.
    private let finalName: [UInt8]?
    private let names: PartialName
    private let isDirectory: Bool
    private let lease: OutputLease?
    private let notify: NoticeHandler

    /// - Parameter content: Identifies what is downloaded, and in which format.
    static func open(
        of content: String, as finalName: [UInt8]?, in parent: Directory, isDirectory: Bool,
        resumes: Bool, timing: OutputLease.Timing = .init(), notify: @escaping NoticeHandler
    ) async throws -> PartialOutput {
        let names = try PartialName(of: content, as: finalName)
        let lease = try await resumes ? lease(names, in: parent, timing, notify) : nil
        do {
            return try PartialOutput(
                names, as: finalName, in: parent, isDirectory: isDirectory, lease: lease,
                notify: notify)
        } catch {
            try lease?.release()
            throw error
        }
    }

    /// - Parameter lease: Makes the output resumable.
    init(
        _ names: PartialName, as finalName: [UInt8]?, in parent: Directory, isDirectory: Bool,
        lease: OutputLease? = nil, notify: @escaping NoticeHandler
    ) throws {
        if lease != nil, try parent.loadStatus(names.resumable) == nil {
            try PartialName.ifUnlocked(names.hidden, in: parent) {
                try parent.rename(names.hidden, to: names.resumable, in: parent)
            }
        }
        var name = lease == nil ? names.hidden : names.resumable
        var claim = try Self.claim(name, in: parent, isDirectory: isDirectory)
        if lease == nil, claim.isContinued, !claim.isLocked {
            // Without locks, another process on this machine may be writing it.
            name = PartialName.unique
            claim = try Self.claim(name, in: parent, isDirectory: isDirectory)
        }
        self.name = name
        self.parent = parent
        self.finalName = finalName
        self.names = names
        self.isDirectory = isDirectory
        self.lease = lease
        self.notify = notify
        file = claim.file
        isContinued = claim.isContinued
        sync = OutputSync(claim.file)
    }

    /// Makes the output durable, and then gives it its final name.
    ///
    /// - Parameter replaces: Replaces an entry of that name.
    func publish(replaces: Bool = false) throws {
        defer { withExtendedLifetime(file) {} }
        try sync.flush()
        if try lease?.isHeld == false { throw Self.busy(name, in: parent) }
        if let finalName {
            if replaces {
                try parent.replace(finalName, with: name, isDirectory: isDirectory)
            } else {
                try parent.rename(name, to: finalName, in: parent)
            }
            try parent.file.synchronizeIfSupported()
        } else {
            try parent.openDirectory(name).moveEntries(into: parent, sync)
            try parent.removeTree(name)
            try sync.add(parent.file)
            try sync.flush()
        }
        if let lease { return try lease.release() }
        try PartialName.ifUnlocked(names.resumable, in: parent) {
            guard try !OutputLease.isHeldElsewhere(names.owner, in: parent) else { return }
            try parent.removeTree(names.resumable)
            try parent.removeTree(names.owner)
        }
    }

    /// Removes the output of a failed download, unless it can be resumed.
    func abandon() {
        defer { withExtendedLifetime(file) {} }
        do {
            guard try lease?.isHeld != false else { return }
            if let status = try parent.loadStatus(name) {
                if lease == nil ? true : try isEmpty(status) {
                    try parent.removeTree(name)
                } else {
                    notify(
                        "partial output is kept in \(parent.shown(name)); run the same command "
                            + "to resume")
                }
            }
            try lease?.release()
        } catch {
            notify("warning: \(error); delete the partial output \(parent.shown(name))")
        }
    }

    private func isEmpty(_ status: FileStatus) throws -> Bool {
        guard status.kind == .directory else { return status.byteCount == 0 }
        return try parent.openDirectory(name).isEmpty
    }

    // MARK: Claiming

    private static func lease(
        _ names: PartialName, in parent: Directory, _ timing: OutputLease.Timing,
        _ notify: NoticeHandler
    ) async throws -> OutputLease {
        if let lease = try OutputLease(names.owner, in: parent, timing: timing) { return lease }
        let isLocal = try !OutputLease.isHeldElsewhere(names.owner, in: parent)
        switch try PartialName.lock(names.resumable, in: parent, isForWriting: false) {
        case .held where isLocal:
            try parent.removeTree(names.owner)
        case .refused where try parent.loadStatus(names.resumable) != nil:
            throw busy(names.resumable, in: parent)
        default:
            notify(
                "waiting up to \(timing.expiry.components.seconds) s to see whether another "
                    + "machine is still writing \(parent.shown(names.resumable))")
            guard try await OutputLease.expire(names.owner, in: parent, timing: timing) else {
                throw busy(names.resumable, in: parent)
            }
        }
        guard let lease = try OutputLease(names.owner, in: parent, timing: timing) else {
            throw busy(names.resumable, in: parent)
        }
        return lease
    }

    private static func claim(_ name: [UInt8], in parent: Directory, isDirectory: Bool) throws
        -> (file: FileDescriptor, isContinued: Bool, isLocked: Bool)
    {
        // Another download's cleanup can lock and remove a new entry before this one locks it.
        for _ in 0..<20 {
            let status = try parent.loadStatus(name)
            do {
                if status != nil {
                    guard status?.kind == (isDirectory ? .directory : .file),
                        PartialName.isOwned(name, in: parent)
                    else { throw NameTaken(path: parent.shown(name)) }
                } else if isDirectory {
                    try parent.createDirectory(name)
                } else {
                    _ = try parent.createFile(name)
                }
                switch try PartialName.lock(name, in: parent, isForWriting: true) {
                case .held(let file): return (file, status != nil, true)
                case .unsupported(let file): return (file, status != nil, false)
                case .refused: break
                }
            } catch let error as IOError where error.isAlreadyThere {
                continue
            }
            usleep(10_000)
        }
        throw busy(name, in: parent)
    }

    private static func busy(_ name: [UInt8], in parent: Directory) -> DownloadError {
        .failed("another process is downloading to \(parent.shown(name)); wait for it to exit")
    }
}

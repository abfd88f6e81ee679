import PosixIO

/// The file that receives what etcd prints, and the previous one.
struct EtcdOutput {
    /// The two files together stay below twice this size, plus what arrives between two checks.
    static let byteLimit = 4 << 20

    let path: String
    private var formerPath: String { path + ".former" }

    /// Begins a new file for a process that is about to start.
    func openNew() throws -> FileDescriptor {
        try FileSystem.removeFile(formerPath)
        if try FileSystem.loadStatus(path) != nil { try FileSystem.rename(path, to: formerPath) }
        return try openForAppending()
    }

    func openForAppending() throws -> FileDescriptor {
        try FileDescriptor(path, for: .append, permissions: 0o600)
    }

    /// Copies and empties a file that is too long. etcd cannot reopen it, but appends at its new end.
    func trim(above limit: Int = byteLimit) throws {
        guard let byteCount = try FileSystem.loadStatus(path)?.byteCount, byteCount > limit else {
            return
        }
        let file = try FileDescriptor(path, for: .update)
        let end = try file.readAll(count: limit, at: byteCount - limit)
        // This comes first, so that it also frees a full disk.
        try file.truncate(to: 0)
        try FileSystem.saveFile(formerPath, end, permissions: 0o600)
    }

    /// Why the process ended, or else its last lines, for messages.
    var lastWords: String {
        guard let bytes = try? FileSystem.loadFile(path, byteLimit: 64 << 20) else { return "" }
        // A rejected flag is reported before the usage text.
        let lines = bytes.split(separator: UInt8(ascii: "\n")).prefix {
            !$0.starts(with: "Usage:".utf8)
        }
        // What follows a panic is where in etcd it happened.
        let panic = lines.last { $0.starts(with: "panic: ".utf8) }
        return (panic.map { [$0] } ?? lines.suffix(3))
            .map { String(decoding: $0.prefix(500), as: UTF8.self) }
            .joined(separator: " | ")
    }
}

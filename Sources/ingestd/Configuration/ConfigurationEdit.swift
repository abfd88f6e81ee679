import Foundation
import IngestAPI
import PosixIO

/// A change of some settings in the configuration file, which keeps its comments and other values.
struct ConfigurationEdit {
    private let path: String
    private let exists: Bool
    private let text: String

    /// Prepares the change without writing.
    ///
    /// - Throws: If the file is not writable, or has a form in which the values cannot be replaced.
    init(_ values: [String: String], in file: String) throws {
        path = FileSystem.resolved(file)
        let status = try FileSystem.loadStatus(path)
        exists = status != nil
        let manual = ConfigurationError.notEditable(path: file, values: values)
        guard status?.kind ?? .file == .file, access(FileSystem.directory(of: path), W_OK) == 0
        else { throw manual }
        let old = exists ? try TextFile.decode(FileSystem.loadFile(path, byteLimit: 1 << 20)) : ""
        var lines = old.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        for setting in Setting.all {
            if let value = values[setting.name] { Self.set(setting, to: value, in: &lines) }
        }
        text = lines.joined(separator: "\n")
        let expected = try SettingValues.parse(old, path: file).merging(values) { $1 }
        // A result that does not parse needs the same advice as a wrong one.
        guard (try? SettingValues.parse(text, path: file)) == expected else { throw manual }
    }

    func save() throws {
        let owner = try FileOwner(of: exists ? path : FileSystem.directory(of: path))
        let permissions = try FileSystem.loadStatus(path)?.permissions ?? 0o644
        try FileSystem.saveFile(path, Array(text.utf8), permissions: permissions)
        // The umask may have removed some.
        guard chmod(path, permissions) == 0 else {
            throw IOError("change the mode of", path, .system(errno))
        }
        try owner.assign(path)
    }

    private static func set(_ setting: Setting, to value: String, in lines: inout [String]) {
        func depth(_ line: String) -> Int { line.prefix { $0 == " " }.count }
        func hasContent(_ line: String) -> Bool { line.dropFirst(depth(line)).first ?? "#" != "#" }
        let key = setting.name.dropFirst(setting.section.count + 1) + ":"
        let entry = "\(key) \(Setting.scalar(value))"
        guard let start = lines.firstIndex(where: { $0.hasPrefix(setting.section + ":") }) else {
            if lines.last == "" { lines.removeLast() }
            lines += [setting.section + ":", "  " + entry, ""]
            return
        }
        let body = lines.indices[(start + 1)...].filter { hasContent(lines[$0]) }
            .prefix { depth(lines[$0]) > 0 }
        let indent = String(repeating: " ", count: body.first.map { depth(lines[$0]) } ?? 2)
        guard let line = body.first(where: { lines[$0].hasPrefix(indent + key) }) else {
            return lines.insert(indent + entry, at: start + 1)
        }
        let continued = body.filter { $0 > line }.prefix { depth(lines[$0]) > indent.count }
        lines.replaceSubrange(line...(continued.last ?? line), with: [indent + entry])
    }
}

extension FileSystem {
    /// The absolute path without symbolic links, as far as it exists.
    static func resolved(_ path: String) -> String {
        if let real = realpath(path, nil) {
            defer { free(real) }
            return String(cString: real)
        }
        let absolute = DiskList.absolute(path)
        guard let name = absolute.split(separator: "/").last else { return absolute }
        return DiskList.absolute(resolved(directory(of: absolute)) + "/" + name)
    }
}

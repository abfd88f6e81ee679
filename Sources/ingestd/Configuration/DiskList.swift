import Foundation
import IngestAPI
import PosixIO
import Synchronization

/// The value of `storage.disks`, which follows the configuration file while the daemon runs.
final class DiskList: Sendable {
    static let maximumCount = 256
    /// A file that changed more recently may be half written.
    private static let settlingSeconds = 0.2

    private let dataDirectory: String
    /// `nil` if the environment sets the list.
    private let file: String?
    private let latest: Mutex<(status: FileStatus?, paths: [String])>

    init(_ values: SettingValues, dataDirectory: String) throws {
        self.dataDirectory = dataDirectory
        file = values.file(deciding: .disks)
        latest = Mutex((nil, try Self.parse(values.text(.disks), dataDirectory: dataDirectory)))
    }

    /// The paths that were loaded last.
    var paths: [String] { latest.withLock { $0.paths } }

    /// Reads the file again if it has changed. It accesses no disk of the list.
    func load() throws -> [String] {
        guard let file, let status = try FileSystem.loadStatus(file), status.kind == .file,
            status != latest.withLock({ $0.status })
        else { return paths }
        let changed = Double(status.changedSeconds) + Double(status.changedNanoseconds) / 1e9
        guard abs(Date().timeIntervalSince1970 - changed) > Self.settlingSeconds else {
            return paths
        }
        // An editor may have truncated the file. That must not take every disk offline.
        let text = try SettingValues.readFile(file)[Setting.disks.name]
        guard text != nil || paths.isEmpty else {
            throw ConfigurationError.malformedFile(
                path: file, reason: "it has no storage.disks; to use no disk, set that to \"\"")
        }
        let loaded = try Self.parse(text ?? "", dataDirectory: dataDirectory)
        latest.withLock { $0 = (status, loaded) }
        return loaded
    }

    static func parse(_ text: String, dataDirectory: String) throws -> [String] {
        func refusal(_ allowed: String) -> ConfigurationError {
            .value(.disks, given: text, allowed: allowed)
        }
        let given = text.split(separator: ",").map { TextFile.trimmed(String($0)) }
            .filter { !$0.isEmpty }
        guard given.allSatisfy({ $0.hasPrefix("/") }) else {
            throw refusal("absolute paths, separated by commas")
        }
        guard given.count <= maximumCount else { throw refusal("at most \(maximumCount) paths") }
        let paths = given.map(absolute)
        var earlier = [absolute(dataDirectory)]
        for path in paths {
            if let other = earlier.first(where: { overlap($0, path) }) {
                throw refusal(
                    "directories that are separate from each other and from the data directory, "
                        + "but \(path) overlaps \(other)")
            }
            earlier.append(path)
        }
        return paths
    }

    /// Removes `.`, `..` and extra slashes without accessing the path, which may hang.
    static func absolute(_ path: String) -> String {
        let start = path.hasPrefix("/") ? "" : FileManager.default.currentDirectoryPath + "/"
        var names: [Substring] = []
        for name in (start + path).split(separator: "/") where name != "." {
            if name == ".." { _ = names.popLast() } else { names.append(name) }
        }
        return "/" + names.joined(separator: "/")
    }

    /// Whether two absolute paths are equal, or one contains the other.
    static func overlap(_ first: String, _ second: String) -> Bool {
        zip(first.split(separator: "/"), second.split(separator: "/")).allSatisfy(==)
    }
}

import FileImport
import Glibc
import Multiformats
import PosixIO

/// Names the files below `$XDG_STATE_HOME/ingest-cli` by what they describe.
enum StateFile {
    static func path(_ folder: String, for words: [String]) throws -> String {
        "\(try path(folder))/\(try name(for: words))"
    }

    static func path(_ folder: String) throws -> String {
        guard let home = ClientDirectory.state else {
            throw IOError("find", "a home directory", .system(ENOENT))
        }
        return "\(home)/\(folder)"
    }

    static func name(for words: [String]) throws -> String {
        var bytes: [UInt8] = []
        for word in words { bytes.appendRun(Array(word.utf8)) }
        let digest = try bytes.withUnsafeBytes { try BlockHasher(.sha2_256).digest($0) }
        return digest[..<16].map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }
}

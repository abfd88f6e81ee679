import FileImport
import IngestAPI
import PosixIO
import ShardPlanner

/// A small text file that a user wrote or saved. It may be a pipe, so it is read only once.
struct TypedFile {
    let path: RawArgument
    var bytes: [UInt8]

    init(_ path: RawArgument, byteLimit: Int = 16 << 20) throws {
        let stream = StreamInput(path)
        let file = try stream.openFile()
        var contents: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        var count = buffer.count
        while count == buffer.count {
            count = try buffer.withUnsafeMutableBytes { try stream.fill($0, from: file) }
            contents.append(contentsOf: buffer[..<count])
            guard contents.count <= byteLimit else {
                throw CommandOutcome(
                    .local, "\(path) exceeds the limit of \(ByteCountText.text(byteLimit))")
            }
        }
        self.path = path
        bytes = contents
    }

    /// Applies a `TextFile` function and adds the path to its error.
    func decoded<Value>(_ decode: ([UInt8]) throws -> Value) throws -> Value {
        do {
            return try decode(bytes)
        } catch let error as TextFileError {
            throw CommandOutcome(.local, "\(path): \(error)")
        }
    }

    /// A PEM file's text without blank lines and without whitespace around each line.
    func pemText() throws -> String {
        try decoded { try TextFile.lines($0, comments: .foundByParser) }.map { $0.text + "\n" }
            .joined()
    }

    /// The only line that is not a comment. Errors never quote it, because it is a secret.
    func token() throws -> String {
        let comments = TextFile.Comments.hashLines
        let lines = try decoded { try TextFile.lines($0, comments: comments) }
            .filter { !comments.include($0.text.utf8) }
        guard let first = lines.first else {
            throw CommandOutcome(.local, "\(path) contains no token")
        }
        let isOneWord = first.text.utf8.allSatisfy { $0 > 0x20 && $0 != 0x7F }
        guard isOneWord, lines.count == 1 else {
            let line = isOneWord ? lines[1] : first
            throw CommandOutcome(
                .local,
                "\(path), line \(line.number): a client's token file must contain exactly one "
                    + "token, without scopes or other text")
        }
        return first.text
    }
}

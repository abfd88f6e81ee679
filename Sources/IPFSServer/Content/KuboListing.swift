import Importer
import IngestAPI
import IngestServer
import Multiformats
import NIOCore
import ShardReading
import Spill

/// Writes the response of Kubo's `ls`: one document sorted by name, or one document per entry.
struct KuboListing: Sendable {
    /// Entries whose top blocks are read concurrently.
    private static let batchCount = 8

    let isStreamed: Bool
    private let resolvesEntries: Bool
    private let parameters: KuboReadParameters
    private let scratch: any ScratchSpace

    init(_ parameters: KuboReadParameters, scratch: any ScratchSpace) throws {
        self.parameters = parameters
        self.scratch = scratch
        isStreamed = try parameters.flag("stream", "s") ?? false
        resolvesEntries =
            try [parameters.flag("resolve-type"), parameters.flag("size")] != [false, false]
    }

    func write(
        to output: ContentWriter, opening open: (KuboReadParameters.Path) async throws -> Content
    ) async throws {
        let (start, end) = (Array(#"{"Objects":["#.utf8), Array("]}".utf8))
        let newline = [UInt8(ascii: "\n")]
        if !isStreamed { try await output.write(start) }
        for (number, path) in parameters.paths.enumerated() {
            var object = Array(#"{"Hash":"#.utf8)
            JSONText.appendString(path.text.utf8, to: &object)
            object += #","Links":["#.utf8
            if isStreamed {
                try await forEachLink(of: open(path)) { _, link in
                    try await output.write(
                        Array([start, object, link, end, end, newline].joined()))
                }
            } else {
                try await output.write(number == 0 ? object : [UInt8(ascii: ",")] + object)
                try await writeSortedLinks(of: open(path), to: output)
                try await output.write(end)
            }
        }
        if !isStreamed { try await output.write(end + newline) }
    }

    private func writeSortedLinks(of content: Content, to output: ContentWriter) async throws {
        let sorter = ExternalSorter(scratch: scratch, memoryByteLimit: 4 << 20)
        try await forEachLink(of: content) { name, link in
            // The position keeps the unnamed links of a file in order. JSON contains no zero byte.
            let position = withUnsafeBytes(of: sorter.count.bigEndian) { Array($0) }
            try Array([name, position, link].joined(separator: [0])).withUnsafeBytes {
                try sorter.add($0)
            }
        }
        let records = try sorter.takeSorted()
        var separator: [UInt8] = []
        while let record = try records.next(), let keyEnd = record.lastIndex(of: 0) {
            try await output.write(separator + Array(record[(keyEnd + 1)...]))
            separator = [UInt8(ascii: ",")]
        }
    }

    private func forEachLink(
        of content: Content, _ body: (_ name: [UInt8], _ json: [UInt8]) async throws -> Void
    ) async throws {
        var batch: [DagPBLink] = []
        func flush() async throws {
            for (link, json) in zip(batch, try await describe(batch, in: content.dataset)) {
                try await body(link.name, json)
            }
            batch = []
        }
        func add(_ link: DagPBLink) async throws {
            batch.append(link)
            if batch.count == Self.batchCount { try await flush() }
        }
        let node = try UnixFSNode(requested: content.cid, block: content.block)
        if node.type == .hamtShard {
            try await content.blocks(.entity(nil)).forEachEntry(
                of: content.cid, block: content.block
            ) {
                try await add(DagPBLink(cid: $0.cid, name: $0.name, tsize: $0.tsize))
            }
        } else {
            for link in node.links { try await add(link) }
        }
        try await flush()
    }

    private func describe(_ links: [DagPBLink], in dataset: DatasetReader) async throws -> [[UInt8]]
    {
        try await withThrowingTaskGroup(of: (Int, [UInt8]).self) { group in
            for (number, link) in links.enumerated() {
                group.addTask {
                    let entry = try await json(of: link, in: dataset)
                    return (number, entry)
                }
            }
            var described = [[UInt8]](repeating: [], count: links.count)
            for try await (number, json) in group { described[number] = json }
            return described
        }
    }

    private func json(of link: DagPBLink, in dataset: DatasetReader) async throws -> [UInt8] {
        var entry = Entry(
            name: String(decoding: link.name, as: UTF8.self),
            hash: try parameters.text(of: link.cid))
        if link.cid.codec == .raw {
            (entry.kind, entry.size) = (UnixFSNode.NodeType.file.rawValue, link.tsize)
        } else if resolvesEntries, link.cid.codec == .dagPB {
            let block = try await dataset.block(link.cid)
            entry.describe(try UnixFSNode(requested: link.cid, block: block), block: block)
        }
        return try JSONBody.encode(entry)
    }

    private struct Entry: Encodable {
        enum CodingKeys: String, CodingKey {
            case name = "Name"
            case hash = "Hash"
            case size = "Size"
            case kind = "Type"
            case target = "Target"
            case mode = "Mode"
            case modified = "ModTime"
        }

        /// Years 1 to 9999, which RFC 3339 can express.
        private static let seconds: Range<Int64> = WallTime.zero.seconds..<253_402_300_800

        let name: String
        let hash: String
        var size: UInt64 = 0
        var kind: UInt64 = 0
        var target = ""
        /// Go's `fs.FileMode`.
        var mode: UInt32 = 0
        var modified = WallTime.zero

        mutating func describe(_ node: UnixFSNode, block: ByteBuffer) {
            let type: UnixFSNode.NodeType =
                node.isFile ? .file : node.isDirectory ? .directory : node.type
            kind = type.rawValue
            size = UInt64(node.fileByteCount)
            if type == .symlink {
                target = block.withUnsafeReadableBytes {
                    String(decoding: $0[node.payload], as: UTF8.self)
                }
            }
            if let time = node.mtime, Self.seconds.contains(time.seconds) {
                modified = WallTime(seconds: time.seconds, nanoseconds: time.nanoseconds)
            }
            guard let bits = node.mode, bits & 0o7777 != 0 else { return }
            mode = bits & 0o777
            mode |= (bits & 0o6000) << 12  // setuid and setgid
            mode |= (bits & 0o1000) << 11  // sticky
            if type == .directory { mode |= 1 << 31 }
            if type == .symlink { mode |= 1 << 27 }
        }
    }
}

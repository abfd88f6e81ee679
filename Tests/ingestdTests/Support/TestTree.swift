import Multiformats

/// A root with folders of small files, by default too large for a flat new version.
struct TestTree {
    typealias Block = (cid: CID, bytes: [UInt8])

    /// The contents of the files, by folder and name.
    var folders: [String: [String: String]] = [:]

    init(folderCount: Int = 11) {
        for folder in (0..<folderCount).map({ "d\($0)" }) {
            for file in (0..<100).map({ "f\($0)" }) {
                folders[folder, default: [:]][file] = "\(folder)/\(file)"
            }
        }
    }

    static func file(_ text: String) throws -> CID { try block(Array(text.utf8), .raw).cid }

    /// The distinct blocks, with the root last.
    func blocks() throws -> [Block] {
        var blocks: [Block] = []
        var seen: Set<CID> = []
        func link(_ name: String, _ block: Block, below: [DagPBLink] = []) -> DagPBLink {
            if seen.insert(block.cid).inserted { blocks.append(block) }
            let size = below.reduce(UInt64(block.bytes.count)) { $0 + $1.tsize }
            return DagPBLink(cid: block.cid, name: Array(name.utf8), tsize: size)
        }
        func directory(_ name: String, _ links: [DagPBLink]) throws -> DagPBLink {
            let bytes = DagPBNode(links: links, data: [8, 1]).encoded()
            return link(name, try Self.block(bytes, .dagPB), below: links)
        }
        let links = try folders.map { name, files in
            try directory(name, files.map { link($0, try Self.block(Array($1.utf8), .raw)) })
        }
        _ = try directory("", links)
        return blocks
    }

    func root() throws -> CID { try blocks().reversed()[0].cid }

    func blocks(missingIn bases: [TestTree]) throws -> [Block] {
        let known = Set(try bases.flatMap { try $0.blocks() }.map(\.cid))
        return try blocks().filter { !known.contains($0.cid) }
    }

    /// A CAR without the blocks of some other trees.
    func archive(omitting bases: TestTree...) throws -> [UInt8] {
        CARWriter.archive(roots: [try root()], blocks: try blocks(missingIn: bases))
    }

    func setting(_ folder: String, _ file: String, to text: String?) -> TestTree {
        var tree = self
        tree.folders[folder, default: [:]][file] = text
        return tree
    }

    private static func block(_ bytes: [UInt8], _ codec: Codec) throws -> Block {
        (try BlockHasher(.sha2_256).cid(version: .v1, codec: codec, bytes), bytes)
    }
}

import Multiformats

/// CAR sections that one job of the hashing pool verifies.
struct SectionBatch: Sendable {
    private var sections: [CARReader.Section] = []
    private var byteCount = 0

    var isEmpty: Bool { sections.isEmpty }
    var isFull: Bool { sections.count >= 1024 || (sections.count >= 2 && byteCount >= 1 << 20) }

    mutating func append(_ section: CARReader.Section) {
        sections.append(section)
        byteCount += section.block.count
    }

    /// - Throws: `wrongHash` for the first block that does not match its CID.
    func verified() throws -> [CARReader.Section] {
        let verifier = BlockVerifier()
        for start in stride(from: 0, to: sections.count, by: 2) {
            let pair = sections[start...].prefix(2)
            if pair.count == 2, Self.matchSHA256(pair[start], pair[start + 1]) { continue }
            for section in pair {
                guard try section.block.withUnsafeBytes({ try verifier.verify(section.cid, $0) })
                else { throw ArchiveContentError.wrongHash(section.cid, offset: section.offset) }
            }
        }
        return sections
    }

    private static func matchSHA256(_ first: CARReader.Section, _ second: CARReader.Section) -> Bool
    {
        let cids = [first.cid, second.cid]
        guard cids.allSatisfy({ $0.hashFunction == .sha2_256 }) else { return false }
        let digests = first.block.withUnsafeBytes { one in
            second.block.withUnsafeBytes { BatchSHA256.digests(of: [one, $0]) }
        }
        return zip(cids, digests).allSatisfy { cid, digest in
            cid.withDigest { $0.elementsEqual(digest) }
        }
    }
}

import Multiformats

/// The unit in which an index is stored and checksummed: a raw block of page number and content.
///
/// Only the last page is shorter, and a file has too few pages for list nodes to appear between
/// them. A reader can therefore compute where each page is.
package enum IndexPage {
    package static let contentByteCount = 8192
    package static let prefixByteCount = 8
    package static let blockByteCount = prefixByteCount + contentByteCount
    package static let maximumCountPerFile = 4096
    /// The shard size limit at which the packer fills each file with `maximumCountPerFile` pages.
    package static let shardLimitByteCount = maximumCountPerFile * blockByteCount + 1

    private static let cidByteCount = 36

    package static func count(forByteCount byteCount: Int) -> Int {
        (byteCount + contentByteCount - 1) / contentByteCount
    }

    /// The length of the CAR section of a page with the given amount of content.
    package static func sectionByteCount(contentByteCount: Int) -> Int {
        let length = cidByteCount + prefixByteCount + contentByteCount
        return Varint.byteCount(UInt64(length)) + length
    }

    /// Checks that a CAR section is an intact page with the expected number.
    ///
    /// - Returns: The page's CID and the offset of its content in `section`.
    package static func verify(
        _ section: UnsafeRawBufferPointer, number: Int, with verifier: BlockVerifier
    ) throws(CorruptIndex) -> (cid: CID, contentOffset: Int) {
        var cursor = ByteCursor(section)
        // Whatever is wrong with the section, the page is corrupt.
        guard let length = try? cursor.count(), length == section.count - cursor.position,
            let cid = try? cursor.cid(), cid.codec == .raw, cid.hashFunction == .sha2_256
        else { throw CorruptIndex("page \(number) has an invalid section head") }
        let block = UnsafeRawBufferPointer(rebasing: section[cursor.position...])
        guard block.starts(with: prefix(number)), (try? verifier.verify(cid, block)) == true else {
            throw CorruptIndex("page \(number) does not match its checksum")
        }
        return (cid, cursor.position + prefixByteCount)
    }

    static func prefix(_ number: Int) -> [UInt8] {
        withUnsafeBytes(of: UInt64(number).bigEndian) { Array($0) }
    }
}

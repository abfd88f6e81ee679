import FileImport
import Multiformats
import Pinset

extension FuzzTarget {
    /// The input is a frame of the client's hash cache, and the pin, the claim and the shard files in
    /// a root record, after their checksums have been verified.
    static func savedState(_ bytes: [UInt8]) {
        if let records = try? bytes.withUnsafeBytes(HashCacheReader.decode) {
            let twice = try? (bytes + bytes).withUnsafeBytes(HashCacheReader.decode)
            precondition(twice?.map(\.file) == (records + records).map(\.file))
        }
        let root = CID.identity(codec: .raw, data: .init(start: nil, count: 0))
        if let files = try? ShardFiles.list(decoding: bytes) {
            precondition((try? ShardFiles.list(decoding: ShardFiles.encoded(files))) == files)
        }
        if let claim = try? SequencedClaims(decoding: bytes, root: root) {
            precondition((try? SequencedClaims(decoding: claim.encoded, root: root)) == claim)
        }
        guard let pin = try? SequencedPin(decoding: bytes, root: root) else { return }
        let again = try? SequencedPin(decoding: pin.encoded, root: root)
        precondition(again == pin, "\(pin) changes in a round trip")
    }
}

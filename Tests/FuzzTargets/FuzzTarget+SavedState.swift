import FileImport
import Multiformats
import Pinset

extension FuzzTarget {
    /// The input is both a frame of the client's hash cache and the pin in a root record, after
    /// their checksums have been verified.
    static func savedState(_ bytes: [UInt8]) {
        if let records = try? bytes.withUnsafeBytes(HashCacheReader.decode) {
            let twice = try? (bytes + bytes).withUnsafeBytes(HashCacheReader.decode)
            precondition(twice?.map(\.file) == (records + records).map(\.file))
        }
        let root = CID.identity(codec: .raw, data: .init(start: nil, count: 0))
        guard let pin = try? SequencedPin(decoding: bytes, root: root) else { return }
        let again = try? SequencedPin(decoding: pin.encoded, root: root)
        precondition(again == pin, "\(pin) changes in a round trip")
    }
}

/// How the bytes of a block are to be understood: a code of the multicodec table.
public struct Codec: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
    public let rawValue: UInt64

    public init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    public static let cbor = Codec(rawValue: 0x51)
    public static let raw = Codec(rawValue: 0x55)
    public static let dagPB = Codec(rawValue: 0x70)
    public static let dagCBOR = Codec(rawValue: 0x71)
    public static let libp2pKey = Codec(rawValue: 0x72)
    public static let dagJSON = Codec(rawValue: 0x0129)
    public static let json = Codec(rawValue: 0x0200)

    /// The name in the multicodec table, or the code in hexadecimal.
    public var description: String {
        switch self {
        case .cbor: "cbor"
        case .raw: "raw"
        case .dagPB: "dag-pb"
        case .dagCBOR: "dag-cbor"
        case .libp2pKey: "libp2p-key"
        case .dagJSON: "dag-json"
        case .json: "json"
        default: "0x" + String(rawValue, radix: 16)
        }
    }
}

import Multiformats

/// CBOR values as text for people and tools (IPLD DAG-JSON specification): links are
/// `{"/": "b…"}`, bytes are `{"/": {"bytes": "…"}}` in base64 without padding.
///
/// Only what rows are made of: no floats, numbers of 64 bits.
enum DAGJSON {
    static func append(_ value: CBOR, to text: inout [UInt8]) {
        switch value {
        case .unsigned(let number): text.append(contentsOf: String(number).utf8)
        case .negative: text.append(contentsOf: String(value.integerValue ?? .min).utf8)
        case .bytes(let bytes):
            text.append(contentsOf: #"{"/":{"bytes":""#.utf8)
            bytes.withUnsafeBytes { Multibase.base64.append($0, to: &text) }
            text.append(contentsOf: #""}}"#.utf8)
        case .text(let utf8): append(string: utf8, to: &text)
        case .array(let items):
            text.append(UInt8(ascii: "["))
            for (index, item) in items.enumerated() {
                if index > 0 { text.append(UInt8(ascii: ",")) }
                append(item, to: &text)
            }
            text.append(UInt8(ascii: "]"))
        case .map(let entries):
            text.append(UInt8(ascii: "{"))
            for (index, entry) in entries.enumerated() {
                if index > 0 { text.append(UInt8(ascii: ",")) }
                append(string: entry.key, to: &text)
                text.append(UInt8(ascii: ":"))
                append(entry.value, to: &text)
            }
            text.append(UInt8(ascii: "}"))
        case .cid(let cid): text.append(contentsOf: #"{"/":"\#(cid)"}"#.utf8)
        case .bool(let value): text.append(contentsOf: (value ? "true" : "false").utf8)
        case .null: text.append(contentsOf: "null".utf8)
        case .float: preconditionFailure("rows have no floats")
        }
    }

    private static func append(string utf8: [UInt8], to text: inout [UInt8]) {
        text.append(UInt8(ascii: "\""))
        for byte in utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"):
                text.append(UInt8(ascii: "\\"))
                text.append(byte)
            case 0..<0x20:
                text.append(contentsOf: #"\u00"#.utf8)
                text.append(contentsOf: Hexadecimal.text([byte]).utf8)
            default: text.append(byte)
            }
        }
        text.append(UInt8(ascii: "\""))
    }
}

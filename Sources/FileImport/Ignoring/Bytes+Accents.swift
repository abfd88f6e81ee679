import Foundation

extension [UInt8] {
    /// The text in Unicode's composed form (NFC); `nil` if it is ASCII or not valid UTF-8.
    func composingAccents() -> [UInt8]? {
        guard contains(where: { $0 >= 0x80 }), let text = String(validating: self, as: UTF8.self)
        else { return nil }
        return Array(text.precomposedStringWithCanonicalMapping.utf8)
    }
}

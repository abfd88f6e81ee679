import HTTPTypes
import Hummingbird

extension APICall {
    /// The number in `If-Match`, with which a client names the version or draft that it has seen.
    ///
    /// Any other value is ignored, as in the releases that ignore the field.
    var expectedNumber: Int? {
        guard let text = request.headers[.ifMatch], text.count > 2, text.hasPrefix("\""),
            text.hasSuffix("\"")
        else { return nil }
        return Int(text.dropFirst().dropLast())
    }
}

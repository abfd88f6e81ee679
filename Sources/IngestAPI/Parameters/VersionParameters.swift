/// What an add says about the dataset version that it creates.
package struct VersionParameters: Equatable, Sendable {
    package var message = ""
    /// The add fails unless this version is the newest; 0 requires that there is none.
    package var expectedVersion: Int?
    /// Versions with the same value count as one for retention.
    package var batch: String?
    /// The number and time of a version that is copied from another cluster.
    package var number: Int?
    package var createdAt: WallTime?
    /// See `AddParameters.cidOptions`. Only the client knows them for a CAR.
    package var cidOptions: String?

    static let names = [
        "message", "if-version", "batch", "version-number", "version-created", "cid-options",
    ]

    package init() {}

    /// The daemon checks the lengths and the highest number against the limits of its state.
    ///
    /// - Parameter name: Of the dataset; empty for a plain pin.
    init(_ reader: inout ParameterReader, name: String) throws(ParameterError) {
        message = try Self.text("message", &reader, isMultiline: true) ?? ""
        expectedVersion = try reader.expectedVersion()
        batch = try Self.text("batch", &reader)
        number = try reader.number("version-number", in: 1...Int.max)
        cidOptions = try Self.text("cid-options", &reader)
        if let text = try reader.text("version-created") {
            guard let time = WallTime(text), time.seconds >= 0 else {
                throw .invalid(
                    name: "version-created", value: text,
                    expected: "an RFC 3339 timestamp from 1970 on, such as 2030-01-31T12:00:00Z")
            }
            createdAt = time
        }
        if name.isEmpty, let item = itemsThatNeedADataset.first {
            throw .unsupported(
                name: item.name, value: item.value ?? "",
                advice: "it applies only to a version of a dataset; specify a name")
        }
    }

    /// The parameters that are set, in an order that is always the same.
    package var queryItems: [QueryItem] {
        itemsThatNeedADataset + Self.items(["batch": batch, "cid-options": cidOptions])
    }

    /// The others are hints, which a plain pin ignores.
    package var itemsThatNeedADataset: [QueryItem] {
        Self.items([
            "message": message.isEmpty ? nil : message, "if-version": expectedVersion?.description,
            "version-number": number?.description, "version-created": createdAt?.description,
        ])
    }

    private static func items(_ values: KeyValuePairs<String, String?>) -> [QueryItem] {
        values.compactMap { name, value in value.map { QueryItem(name: name, value: $0) } }
    }

    private static func text(
        _ name: String, _ reader: inout ParameterReader, isMultiline: Bool = false
    ) throws(ParameterError) -> String? {
        guard var text = try reader.text(name) else { return nil }
        if isMultiline {
            // A shell's `$(cat FILE)` leaves the CR of the last CRLF.
            if text.last == "\r" { text.removeLast() }
            text = String(text.map { $0 == "\r\n" ? "\n" : $0 })
        }
        let controls = isMultiline ? "\n\t" : ""
        guard text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F || controls.utf8.contains($0) })
        else {
            throw .invalid(name: name, value: text, expected: "text without control characters")
        }
        return text
    }
}

extension ParameterReader {
    mutating func expectedVersion(_ name: String = "if-version") throws(ParameterError) -> Int? {
        // An unset shell variable must not remove the condition.
        guard !isEmpty(name) else {
            throw .invalid(name: name, value: "", expected: "a version number, or 0")
        }
        return try number(name, in: 0...Int.max)
    }
}

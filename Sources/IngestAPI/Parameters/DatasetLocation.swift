/// The dataset and the path that `NAME/path` means as the subject of an edit.
package struct DatasetLocation: Equatable, Sendable {
    package enum Failure: Error, Equatable, CodedError {
        case invalid(String, reason: String)
        case ambiguous(String, choices: [String])

        package var errorCode: ErrorCode {
            if case .ambiguous = self { .ambiguousReference } else { .badParameter }
        }

        package var description: String {
            switch self {
            case .invalid(let text, let reason): "cannot edit “\(text.utf8.shown)”: \(reason)"
            case .ambiguous(let text, let choices):
                "“\(text.utf8.shown)” matches several datasets; use "
                    + choices.joined(separator: " or ")
            }
        }
    }

    private static let marker = Array("@latest".utf8)

    package var name: String
    package var path: DatasetPath

    package init(name: String, path: DatasetPath) {
        self.name = name
        self.path = path
    }

    /// Splits a text whose name can contain slashes.
    ///
    /// `@latest` marks the end of the name. Otherwise the name is the only prefix that is a dataset,
    /// or the first component if none is. Unlike for reads, the content of a dataset has no influence.
    package init(_ text: String, isDataset: (String) -> Bool) throws(Failure) {
        let (bytes, slash) = (Array(text.utf8), UInt8(ascii: "/"))
        guard bytes.first ?? slash != slash else {
            throw .invalid(text, reason: "expected NAME/path, starting with the name of a dataset")
        }
        let ends = bytes.split(separator: slash).map(\.endIndex)
        let candidates = ends.filter { $0 <= PinParameters.maximumNameByteCount }
        let prefix = { (end: Int) in String(decoding: bytes[..<end], as: UTF8.self) }
        let rest = { (end: Int) in String(decoding: bytes[end...], as: UTF8.self) }
        let existing = candidates.filter { isDataset(prefix($0)) }
        let end: Int
        if let marked = candidates.first(where: {
            bytes[..<$0].suffix(Self.marker.count) == Self.marker[...]
        }),
            !existing.contains(marked)
        {
            (name, end) = (prefix(marked - Self.marker.count), marked)
        } else if existing.count > 1 {
            throw .ambiguous(
                text,
                choices: existing.map { "“\((prefix($0) + "@latest" + rest($0)).utf8.shown)”" })
        } else {
            end = existing.first ?? ends[0]
            name = prefix(end)
            let versioned = bytes.indices.prefix(PinParameters.maximumNameByteCount).contains {
                existing.isEmpty && bytes[$0] == UInt8(ascii: "@") && isDataset(prefix($0))
            }
            if versioned {
                throw .invalid(
                    text, reason: "versions are immutable; omit @VERSION to edit the newest")
            }
        }
        guard !name.isEmpty, name != ".", name != ".." else {
            throw .invalid(text, reason: "expected NAME/path, starting with the name of a dataset")
        }
        do {
            path = try DatasetPath(rest(end))
        } catch {
            throw .invalid(text, reason: "a path cannot contain .. or NUL")
        }
    }
}

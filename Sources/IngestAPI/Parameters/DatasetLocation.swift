/// The dataset and the path that `NAME/path` means as the subject of an edit.
package struct DatasetLocation: Equatable, Sendable {
    package enum Failure: Error, Equatable, CodedError {
        case invalid(String, reason: String)
        case ambiguous(String, choices: [String])
        /// Such as `s3://bucket/key`, unless a dataset has such a name.
        case url(String)

        package var errorCode: ErrorCode {
            if case .ambiguous = self { .ambiguousReference } else { .badParameter }
        }

        package var description: String {
            switch self {
            case .invalid(let text, let reason): "cannot edit “\(text.utf8.shown)”: \(reason)"
            case .ambiguous(let text, let choices):
                "“\(text.utf8.shown)” matches several datasets; use "
                    + choices.joined(separator: " or ")
            case .url(let text):
                "cannot edit “\(text.utf8.shown)”: it is a URL; expected NAME/path, starting with "
                    + "the name of a dataset"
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
    /// or the first component if none is. If a marked name is no dataset, the caller consults
    /// `unmarkedReadings` before it creates one.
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
        } else if existing.isEmpty, Self.isURL(bytes) {
            throw .url(text)
        } else {
            end = existing.first ?? ends[0]
            name = prefix(end)
            if existing.isEmpty { try Self.refuseVersion(in: text, isDataset: isDataset) }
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

    /// Checks a text that would create a dataset. If it begins with `NAME@`, the new dataset would
    /// hide a version of `NAME`.
    package static func refuseVersion(in text: String, isDataset: (String) -> Bool) throws(Failure)
    {
        let bytes = Array(text.utf8.prefix(PinParameters.maximumNameByteCount))
        let namesVersion = bytes.indices.contains {
            bytes[$0] == UInt8(ascii: "@")
                && isDataset(String(decoding: bytes[..<$0], as: UTF8.self))
        }
        guard namesVersion else { return }
        throw .invalid(text, reason: "versions are immutable; omit @VERSION to edit the newest")
    }

    /// The readings in which `@latest` belongs to the name of an entry in a dataset with a shorter
    /// name. As for reads, such a reading applies if that entry exists.
    package var unmarkedReadings: [(entry: DatasetLocation, whole: DatasetLocation)] {
        let (bytes, slash) = (Array(name.utf8) + Self.marker, UInt8(ascii: "/"))
        return bytes.split(separator: slash).dropLast().compactMap { part in
            let rest = String(decoding: bytes[part.endIndex...], as: UTF8.self)
            // No entry has a path with `..`.
            guard let entry = try? DatasetPath(rest) else { return nil }
            let name = String(decoding: bytes[..<part.endIndex], as: UTF8.self)
            let whole = DatasetPath(
                components: entry.components + path.components, endsInSlash: path.endsInSlash)
            return (
                DatasetLocation(name: name, path: entry), DatasetLocation(name: name, path: whole)
            )
        }
    }

    private static func isURL(_ bytes: [UInt8]) -> Bool {
        let scheme = bytes.prefix { $0 != UInt8(ascii: ":") && $0 != UInt8(ascii: "/") }
        return !scheme.isEmpty && bytes[scheme.endIndex...].starts(with: "://".utf8)
    }
}

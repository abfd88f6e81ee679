/// Something of another dataset that a name would select if no dataset had exactly that name.
///
/// An exact name wins over `NAME@VERSION`, and over the buckets `NAME--VERSION` and `NAME_draft_JOB`.
package struct HiddenName: Equatable, Sendable {
    package enum Kind: Sendable {
        case reference, versionBucket, draftBucket
    }

    package let name: String
    private let kind: Kind
    /// The name of the other dataset.
    package let base: String
    /// Its version, tag or draft.
    private let suffix: String

    /// - Parameter kind: Selects the separator.
    package init(_ kind: Kind, base: String, suffix: String) {
        let separator =
            switch kind {
            case .reference: "@"
            case .versionBucket: "--"
            case .draftBucket: "_draft_"
            }
        name = base + separator + suffix
        self.kind = kind
        self.base = base
        self.suffix = suffix
    }

    /// Every way to read a name. Each hides something only if its `base` exists.
    package static func readings(of name: String) -> [HiddenName] {
        var readings: [HiddenName] = []
        if let at = name.utf8.lastIndex(of: UInt8(ascii: "@")), name.utf8[at...].count > 1 {
            let base = String(decoding: name.utf8[..<at], as: UTF8.self)
            let suffix = String(decoding: name.utf8[at...].dropFirst(), as: UTF8.self)
            readings.append(HiddenName(.reference, base: base, suffix: suffix))
        }
        for (base, version) in BucketName.versionReadings(of: name) {
            readings.append(HiddenName(.versionBucket, base: base, suffix: version))
        }
        for (base, draft) in BucketName.draftReadings(of: name) {
            readings.append(HiddenName(.draftBucket, base: base, suffix: draft))
        }
        return readings
    }

    /// A reference counts even if the version does not exist: the user probably wanted a tag.
    ///
    /// - Parameter tags: Those of the dataset `base`.
    package func applies(tags: [String: Int]) -> Bool {
        kind != .versionBucket || tags[suffix] != nil || suffix == "latest" || UInt(suffix) != nil
    }

    package var warning: String {
        let hidden = kind == .draftBucket ? "the draft" : "version"
        let readers = kind == .reference ? "" : " from S3 clients"
        let advice = kind == .reference ? "; to name a version, use ingest-cli dataset tag" : ""
        return "'\(name)' is a separate dataset, and hides \(hidden) '\(suffix)' of '\(base)'"
            + "\(readers); rename it with ingest-cli dataset rename\(advice)"
    }

    /// For the opposite case, a dataset whose own name is hidden.
    package static func warning(forAmbiguous name: String) -> String {
        "'\(name)' can also be read as a CID or a path; refer to this dataset as "
            + "'\(name)@latest', or rename it with ingest-cli dataset rename"
    }
}

import Importer
import PathAttributes

/// Three-way merges of the attributes of one object (RFC 0033).
///
/// A row remembers what its source had as digests, so a later merge can tell which side has changed.
package enum AttributeMerge {
    package typealias Attributes = [String: String]

    package enum Outcome: Equatable, Sendable {
        case keep, conflict
        case take(Attributes)
    }

    private static let historyLimit = 8
    private static let tagPrefix = AttributeKey.tags.rawValue + ":"

    // MARK: Imports

    /// Adds the record of what a source has to the attributes that it has sent.
    package static func recordingSource(_ fetched: Attributes) -> Attributes {
        let digests = fields(of: fetched).map { digest($0.key) + digest($0.value) }
        var recorded = fetched
        recorded[attribute: .importedFields] = "." + digests.sorted().joined()
        return recorded
    }

    /// Applies the headers and tags that a source has changed since the last import of the same
    /// content, and keeps the others as they are here.
    package static func importing(_ fetched: Attributes, over local: Attributes) -> Attributes {
        let (theirs, earlier) = (
            fields(of: fetched), local[attribute: .importedFields].map(digests(in:))
        )
        var merged = fields(of: local)
        if let earlier {
            for name in Set(merged.keys).union(theirs.keys)
            where earlier[digest(name)] != theirs[name].map(digest) {
                merged[name] = theirs[name]
            }
        } else if fetched[attribute: .importedFields] != nil {
            // Without a record, the source's headers win, and no tag is lost.
            merged = merged.filter { $0.key.hasPrefix(tagPrefix) }.merging(theirs) { $1 }
        }
        // Release 0.5.0 has stored the ETag of a source without checking it.
        let isUnchecked = local[attribute: .importStamp] != nil && earlier == nil
        let keepsContent =
            local[attribute: .etag] != nil
            && (!isUnchecked || fetched[attribute: .importedFields] == nil)
        var result = (keepsContent ? local : fetched).filter {
            AttributeKey.role(of: $0.key) == .content
        }
        result.merge(attributes(of: merged)) { $1 }
        result[attribute: .importStamp] = fetched[attribute: .importStamp]
        result[attribute: .importedFields] = fetched[attribute: .importedFields]
        result[attribute: .history] = local[attribute: .history]
        return result
    }

    /// What a user can change independently: each header, and each tag.
    private static func fields(of attributes: Attributes) -> Attributes {
        var fields = attributes.filter {
            ![.content, .provenance].contains(AttributeKey.role(of: $0.key))
        }
        // The text is split as bytes, because a combining mark can follow a separator.
        let tags = fields.removeValue(forKey: AttributeKey.tags.rawValue) ?? ""
        for tag in tags.utf8.split(separator: 0x26) {
            let name = String(decoding: tag.prefix { $0 != 0x3D }, as: UTF8.self)
            fields[tagPrefix + name] = String(decoding: tag, as: UTF8.self)
        }
        return fields
    }

    private static func attributes(of fields: Attributes) -> Attributes {
        let isTag = { (name: String) in name.utf8.starts(with: tagPrefix.utf8) }
        var attributes = fields.filter { !isTag($0.key) }
        let tags = fields.filter { isTag($0.key) }.sorted { $0.key < $1.key }.map(\.value)
        if !tags.isEmpty { attributes[attribute: .tags] = tags.joined(separator: "&") }
        return attributes
    }

    private static func digests(in record: String) -> [String: String] {
        var (rest, found) = (record.dropFirst(), [String: String]())
        while !rest.isEmpty {
            found[String(rest.prefix(digestLength))] = String(
                rest.dropFirst(digestLength).prefix(digestLength))
            rest = rest.dropFirst(2 * digestLength)
        }
        return found
    }

    // MARK: Mirrors

    /// Records an amendment in the object's history, which tells a return to earlier attributes from
    /// their outdated copy.
    package static func amending(_ old: Attributes, to new: Attributes) -> Attributes {
        var result = new
        guard shown(new) != shown(old) else {
            result[attribute: .history] = old[attribute: .history]
            return result
        }
        let random = String(UInt32.random(in: 0...UInt32.max), radix: 16)
        let ids = [random + check(of: new)] + history(of: old)
        result[attribute: .history] = ids.prefix(historyLimit).joined(separator: " ")
        if isCopy(result) { result[attribute: .mirrored] = nil }
        return result
    }

    /// Merges another cluster's amendment of an object with the one here.
    package static func mirroring(_ theirs: Attributes, over ours: Attributes, base: Attributes)
        -> Outcome
    {
        let outcome = decide(theirs, over: ours, base: base)
        guard case .take = outcome else { return outcome }
        if shown(theirs) == shown(base), history(of: theirs) == history(of: base) {
            return .take(base)
        }
        var copy = theirs
        if !copy.isEmpty { copy[attribute: .mirrored] = digest(of: theirs) }
        return .take(copy)
    }

    /// Moves an amendment that was made here from a version to its mirrored successor.
    package static func carrying(
        _ amended: Attributes, over successor: Attributes, base: Attributes
    )
        -> Outcome
    {
        guard shown(amended) != shown(base) || follows(amended, successor), !isCopy(amended)
        else { return .keep }
        return decide(amended, over: successor, base: base)
    }

    private static func decide(_ theirs: Attributes, over ours: Attributes, base: Attributes)
        -> Outcome
    {
        if follows(ours, theirs) { return .keep }
        if follows(theirs, ours) { return .take(theirs) }
        if shown(theirs) == shown(ours) { return .keep }
        if shown(ours) == shown(base) || isCopy(ours)
            || theirs[attribute: .mirrored] == digest(of: ours)
        {
            return .take(theirs)
        }
        let isOld =
            shown(theirs) == shown(base) || isCopy(theirs)
            || ours[attribute: .mirrored] == digest(of: theirs)
        return isOld ? .keep : .conflict
    }

    /// Whether amendments have led from the earlier attributes to the later ones.
    private static func follows(_ later: Attributes, _ earlier: Attributes) -> Bool {
        history(of: earlier).first.map(history(of: later).dropFirst().contains) ?? false
    }

    /// Empty if a write that is no amendment has changed the attributes since.
    private static func history(of attributes: Attributes) -> [String] {
        let ids = attributes[attribute: .history]?.split(separator: " ").map(String.init) ?? []
        return ids.first?.hasSuffix(check(of: attributes)) == true ? ids : []
    }

    private static func check(of attributes: Attributes) -> String {
        String(digest(of: attributes).suffix(8))
    }

    private static func isCopy(_ attributes: Attributes) -> Bool {
        attributes[attribute: .mirrored] == digest(of: attributes)
    }

    /// Without the provenance.
    package static func shown(_ attributes: Attributes) -> Attributes {
        attributes.filter { AttributeKey.role(of: $0.key) != .provenance }
    }

    // MARK: Digests

    private static let digestLength = 12

    private static func digest(of attributes: Attributes) -> String {
        digest(shown(attributes).sorted(by: <).map { "\($0)\0\($1)\0" }.joined())
    }

    private static func digest(_ text: String) -> String {
        let hash = Array(text.utf8).withUnsafeBytes { MurmurHash3.x64Hash64($0) }
        return String(String(hash | 1 << 63, radix: 16).suffix(digestLength))
    }
}

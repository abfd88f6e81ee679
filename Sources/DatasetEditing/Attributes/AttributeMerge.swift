import Importer

/// Three-way merges of the attributes of one object (RFC 0033).
///
/// A row remembers what its source had as digests, so a later merge can tell which side has changed.
package enum AttributeMerge {
    package typealias Attributes = [String: String]

    package enum Outcome: Equatable, Sendable {
        case keep, conflict
        case take(Attributes)
    }

    /// The keys that ingestd keeps for itself. S3 does not show them.
    package static let privateKeys: Set = [
        PathRecord.stampKey, PathRecord.clearedKey, sourceKey, mirrorKey, historyKey,
    ]
    /// A digest of each header and tag that the source of an import had.
    private static let sourceKey = "s"
    /// A digest of the attributes that a mirror has brought.
    private static let mirrorKey = "o"
    /// The IDs of the latest amendments, newest first. Each is a random part, so that two clusters
    /// never make the same one, followed by a digest of the amendment's result.
    private static let historyKey = "a"
    private static let historyLimit = 8
    /// The ETag, the checksum, the parts and the multipart upload, which all describe the bytes.
    private static let contentKeys: Set = ["e", "c", "p", "u"]
    private static let tagPrefix = PathRecord.tagsKey + ":"

    // MARK: Imports

    /// Adds the record of what a source has to the attributes that it has sent.
    package static func recordingSource(_ fetched: Attributes) -> Attributes {
        let digests = fields(of: fetched).map { digest($0.key) + digest($0.value) }
        return fetched.merging([sourceKey: "." + digests.sorted().joined()]) { $1 }
    }

    /// Applies the headers and tags that a source has changed since the last import of the same
    /// content, and keeps the others as they are here.
    package static func importing(_ fetched: Attributes, over local: Attributes) -> Attributes {
        let (theirs, earlier) = (fields(of: fetched), local[sourceKey].map(digests(in:)))
        var merged = fields(of: local)
        if let earlier {
            for name in Set(merged.keys).union(theirs.keys)
            where earlier[digest(name)] != theirs[name].map(digest) {
                merged[name] = theirs[name]
            }
        } else if fetched[sourceKey] != nil {
            // Without a record, the source's headers win, and no tag is lost.
            merged = merged.filter { $0.key.hasPrefix(tagPrefix) }.merging(theirs) { $1 }
        }
        // Release 0.5.0 has stored the ETag of a source without checking it.
        let isUnchecked = local[PathRecord.stampKey] != nil && earlier == nil
        let keepsContent = local["e"] != nil && (!isUnchecked || fetched[sourceKey] == nil)
        var result = (keepsContent ? local : fetched).filter { contentKeys.contains($0.key) }
        result.merge(attributes(of: merged)) { $1 }
        result[PathRecord.stampKey] = fetched[PathRecord.stampKey]
        result[sourceKey] = fetched[sourceKey]
        result[historyKey] = local[historyKey]
        return result
    }

    /// What a user can change independently: each header, and each tag.
    private static func fields(of attributes: Attributes) -> Attributes {
        var fields = attributes.filter {
            !contentKeys.contains($0.key) && !privateKeys.contains($0.key)
        }
        // The text is split as bytes, because a combining mark can follow a separator.
        for tag in fields.removeValue(forKey: PathRecord.tagsKey)?.utf8.split(separator: 0x26) ?? []
        {
            let name = String(decoding: tag.prefix { $0 != 0x3D }, as: UTF8.self)
            fields[tagPrefix + name] = String(decoding: tag, as: UTF8.self)
        }
        return fields
    }

    private static func attributes(of fields: Attributes) -> Attributes {
        let isTag = { (name: String) in name.utf8.starts(with: tagPrefix.utf8) }
        var attributes = fields.filter { !isTag($0.key) }
        let tags = fields.filter { isTag($0.key) }.sorted { $0.key < $1.key }.map(\.value)
        if !tags.isEmpty { attributes[PathRecord.tagsKey] = tags.joined(separator: "&") }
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
            result[historyKey] = old[historyKey]
            return result
        }
        let random = String(UInt32.random(in: 0...UInt32.max), radix: 16)
        let ids = [random + check(of: new)] + history(of: old)
        result[historyKey] = ids.prefix(historyLimit).joined(separator: " ")
        if isCopy(result) { result[mirrorKey] = nil }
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
        return .take(theirs.isEmpty ? [:] : theirs.merging([mirrorKey: digest(of: theirs)]) { $1 })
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
        if shown(ours) == shown(base) || isCopy(ours) || theirs[mirrorKey] == digest(of: ours) {
            return .take(theirs)
        }
        let isOld =
            shown(theirs) == shown(base) || isCopy(theirs) || ours[mirrorKey] == digest(of: theirs)
        return isOld ? .keep : .conflict
    }

    /// Whether amendments have led from the earlier attributes to the later ones.
    private static func follows(_ later: Attributes, _ earlier: Attributes) -> Bool {
        history(of: earlier).first.map(history(of: later).dropFirst().contains) ?? false
    }

    /// Empty if a write that is no amendment has changed the attributes since.
    private static func history(of attributes: Attributes) -> [String] {
        let ids = attributes[historyKey]?.split(separator: " ").map(String.init) ?? []
        return ids.first?.hasSuffix(check(of: attributes)) == true ? ids : []
    }

    private static func check(of attributes: Attributes) -> String {
        String(digest(of: attributes).suffix(8))
    }

    private static func isCopy(_ attributes: Attributes) -> Bool {
        attributes[mirrorKey] == digest(of: attributes)
    }

    /// Without the private keys.
    package static func shown(_ attributes: Attributes) -> Attributes {
        attributes.filter { !privateKeys.contains($0.key) }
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

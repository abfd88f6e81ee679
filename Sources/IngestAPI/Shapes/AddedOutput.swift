import Importer
import Multiformats

/// One line of the answer to an add, in ipfs-cluster's shape: an entry that is done, or progress.
///
/// The daemon writes lines with `appendLine` and `KuboAddedOutput.appendLine`; the decoded form is
/// for clients.
package struct AddedOutput: Equatable, Sendable, Codable {
    /// Path of the entry; its CID when it has no name.
    package var name: String
    /// Nil in a progress line.
    package var cid: String?
    /// Content bytes taken in so far, in a progress line.
    package var bytes: UInt64?
    /// Cumulative size (Tsize) of the entry's DAG, in bytes.
    package var size: UInt64?
    /// Peers that hold it.
    package var allocations: [String]?
    /// Block bytes in new shards, for one replica. Only on the root of an upload with a base.
    package var storedBytes: UInt64?
    /// Block bytes that the base already held.
    package var reusedBytes: UInt64?
    /// The additional roots of a CAR, which were pinned too.
    package var otherRoots: [String]?
    /// Only on the root of an add with a name.
    package var dataset: AddedVersion?
    /// Only on the root of an upload with a target.
    package var edit: EditDocument?
    /// Only on the root: the disks of its newest shard, unless all are data directories.
    package var disks: [String]?
    /// Only on the root: the data is stored, but less safely than usual. An edit has its own.
    package var warning: String?
    /// Only on the root of an upload that has stored blocks with compression.
    package var compression: CompressedSizes?

    package typealias Reuse = (storedByteCount: Int, reusedByteCount: Int)

    enum CodingKeys: String, CodingKey {
        case name, cid, bytes, size, allocations, dataset, edit, disks, warning, compression
        case storedBytes = "stored_bytes"
        case reusedBytes = "reused_bytes"
        case otherRoots = "other_roots"
    }

    package init(
        name: String, cid: String?, bytes: UInt64? = nil, size: UInt64? = nil,
        allocations: [String]? = nil
    ) {
        self.name = name
        self.cid = cid
        self.bytes = bytes
        self.size = size
        self.allocations = allocations
    }

    /// Appends `{"name":…,"cid":…,"size":…,"allocations":[…]}` and a line feed. As in ipfs-cluster,
    /// a size of 0 and an empty list are left out.
    ///
    /// - Parameter name: Bytes of the path; what is not UTF-8 in it is shown as U+FFFD.
    package static func appendLine(
        name: some Collection<UInt8>, cid: CID, base: Multibase = .base32, size: UInt64,
        allocations: [PeerID] = [],
        reuse: Reuse? = nil, otherRoots: [CID] = [], dataset: AddedVersion? = nil,
        edit: EditDocument? = nil, disks: [PeerID] = [], warning: String? = nil,
        compression: CompressedSizes? = nil,
        unpacked: UnpackedTotals? = nil, isRoot: Bool = false,
        to output: inout [UInt8]
    ) {
        JSONText.appendRaw("{\"name\":", to: &output)
        JSONText.appendString(name, to: &output)
        JSONText.appendRaw(",\"cid\":\"", to: &output)
        cid.appendText(in: base, to: &output)
        output.append(UInt8(ascii: "\""))
        if size > 0 {
            JSONText.appendRaw(",\"size\":", to: &output)
            JSONText.appendNumber(size, to: &output)
        }
        if isRoot { JSONText.appendRaw(",\"root\":true", to: &output) }
        if !allocations.isEmpty { append(allocations, as: "allocations", to: &output) }
        if !disks.isEmpty { append(disks, as: "disks", to: &output) }
        if let warning {
            JSONText.appendRaw(",\"warning\":", to: &output)
            JSONText.appendString(warning.utf8, to: &output)
        }
        if let unpacked, unpacked.skippedCount > 0 {
            output += ",\"skipped_count\":\(unpacked.skippedCount),\"skipped\":[".utf8
            // Clients limit the length of a line.
            for (index, path) in unpacked.skippedPaths.prefix(100).enumerated() {
                if index > 0 { output.append(UInt8(ascii: ",")) }
                JSONText.appendString(path.utf8, to: &output)
            }
            output.append(UInt8(ascii: "]"))
        }
        if let warnings = unpacked?.warnings.messages, !warnings.isEmpty {
            JSONText.appendRaw(",\"entry_warning\":", to: &output)
            JSONText.appendString(warnings.joined(separator: ". ").utf8, to: &output)
        }
        if !otherRoots.isEmpty {
            let list = otherRoots.map { "\"\($0)\"" }.joined(separator: ",")
            output += ",\"other_roots\":[\(list)]".utf8
        }
        if let reuse {
            JSONText.appendRaw(",\"stored_bytes\":", to: &output)
            JSONText.appendNumber(UInt64(reuse.storedByteCount), to: &output)
            JSONText.appendRaw(",\"reused_bytes\":", to: &output)
            JSONText.appendNumber(UInt64(reuse.reusedByteCount), to: &output)
        }
        compression?.appendField(to: &output)
        dataset?.appendField(to: &output)
        edit?.appendField(to: &output)
        JSONText.appendRaw("}\n", to: &output)
    }

    /// The line for an upload that an earlier request has completed.
    package static func line(
        ofCompleted root: CID, dataset: AddedVersion?, edit: EditDocument? = nil
    ) -> [UInt8] {
        var output = Array("{\"name\":\"\(root)\",\"root\":true,\"cid\":\"\(root)\"".utf8)
        dataset?.appendField(to: &output)
        edit?.appendField(to: &output)
        JSONText.appendRaw("}\n", to: &output)
        return output
    }

    /// Appends a progress line: `{"name":…,"cid":null,"bytes":…}`.
    package static func appendProgressLine(
        name: some Collection<UInt8>, bytes: UInt64, to output: inout [UInt8]
    ) {
        JSONText.appendRaw("{\"name\":", to: &output)
        JSONText.appendString(name, to: &output)
        JSONText.appendRaw(",\"cid\":null,\"bytes\":", to: &output)
        JSONText.appendNumber(bytes, to: &output)
        JSONText.appendRaw("}\n", to: &output)
    }

    private static func append(_ ids: [PeerID], as key: StaticString, to output: inout [UInt8]) {
        JSONText.appendRaw(",\"", to: &output)
        JSONText.appendRaw(key, to: &output)
        JSONText.appendRaw("\":[", to: &output)
        for (index, peer) in ids.enumerated() {
            if index > 0 { output.append(UInt8(ascii: ",")) }
            JSONText.appendString(peer.description.utf8, to: &output)
        }
        output.append(UInt8(ascii: "]"))
    }
}

/// One line of the answer of `POST /api/v0/add`, in Kubo's shape.
package struct KuboAddedOutput: Equatable, Sendable, Codable {
    package var name: String
    /// Nil in a progress line.
    package var hash: String?
    package var bytes: UInt64?
    /// Decimal digits: Kubo writes this number as a string.
    package var size: String?

    enum CodingKeys: String, CodingKey {
        case name = "Name"
        case hash = "Hash"
        case bytes = "Bytes"
        case size = "Size"
    }

    /// Appends `{"Name":…,"Hash":…,"Size":"…"}` and a line feed.
    package static func appendLine(
        name: some Collection<UInt8>, cid: CID, base: Multibase = .base32, size: UInt64,
        to output: inout [UInt8]
    ) {
        JSONText.appendRaw("{\"Name\":", to: &output)
        JSONText.appendString(name, to: &output)
        JSONText.appendRaw(",\"Hash\":\"", to: &output)
        cid.appendText(in: base, to: &output)
        JSONText.appendRaw("\",\"Size\":\"", to: &output)
        JSONText.appendNumber(size, to: &output)
        JSONText.appendRaw("\"}\n", to: &output)
    }

    /// Appends a progress line: `{"Name":…,"Bytes":…}`.
    package static func appendProgressLine(
        name: some Collection<UInt8>, bytes: UInt64, to output: inout [UInt8]
    ) {
        JSONText.appendRaw("{\"Name\":", to: &output)
        JSONText.appendString(name, to: &output)
        JSONText.appendRaw(",\"Bytes\":", to: &output)
        JSONText.appendNumber(bytes, to: &output)
        JSONText.appendRaw("}\n", to: &output)
    }
}

extension AddedVersion {
    fileprivate func appendField(to output: inout [UInt8]) {
        JSONText.appendRaw(",\"dataset\":{\"name\":", to: &output)
        JSONText.appendString(name.utf8, to: &output)
        output += ",\"version\":\(version),\"created\":\(created)}".utf8
    }
}

extension CID {
    /// A version 0 CID has only one text form.
    fileprivate func appendText(in base: Multibase, to output: inout [UInt8]) {
        guard base != .base32, version == .v1 else { return appendDescription(to: &output) }
        output += bytes.withUnsafeBytes { base.encode($0) }.utf8
    }
}

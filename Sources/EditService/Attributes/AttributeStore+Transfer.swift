import ClusterCore
import DatasetEditing
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

/// Why the attributes of a version cannot be replaced with those of another cluster.
package enum AttributeTransferError: CodedError, Equatable {
    case notProvisional(reference: String)
    case malformed
    case differentBase

    package var errorCode: ErrorCode { self == .malformed ? .badParameter : .conflict }

    package var description: String {
        switch self {
        case .notProvisional(let reference):
            "the attributes of \(reference) are permanent; only those of a version that `mirror` "
                + "has added can be set, and only once"
        case .malformed:
            "the body is not a version's attributes; send the response of GET on the same route"
        case .differentBase:
            "the attributes are incomplete, or base has other attributes than at their source; "
                + "repeat both requests without base"
        }
    }
}

/// Copies the attributes of a version between clusters (RFC 0033).
///
/// The stream consists of frames, each a varint length and a block: a header, and then leaves with
/// the rows that differ from those of a base version.
extension AttributeStore {
    package static let frameByteLimit = 512 << 10

    /// - Parameter isAmended: Sends what the dataset shows while the version is its newest.
    package func send(
        _ version: Claim, isAmended: Bool = false, base: Claim?,
        to emit: ([UInt8]) async throws -> Void
    ) async throws {
        func frame(_ block: [UInt8]) -> [UInt8] {
            var frame: [UInt8] = []
            frame.appendRun(block)
            return frame
        }
        let own = isAmended ? version.currentAttributes : version.version?.attributes
        let other = base?.version?.attributes
        try await emit(frame((own ?? VersionAttributes(id: .random())).header))
        guard own?.tree != nil else { return }
        var rows = try await difference(of: own, from: other)
        while let leaf = try await RunNode.leaf(taking: &rows) { try await emit(frame(leaf)) }
    }

    func difference(of own: VersionAttributes?, from other: VersionAttributes?) async throws
        -> RowDifference
    {
        var source = Blocks()
        if let root = own?.tree?.root ?? other?.tree?.root {
            source.content = try await blocks.open(root) { state in
                var seen: Set<UploadID> = []
                return [own, other].compactMap { $0?.id }.flatMap(state.indexedLayers(of:))
                    .filter { seen.insert($0.id).inserted }
            }
        }
        return RowDifference(
            of: own?.tree?.root, from: other?.tree?.root, reader: TreeReader(source, cache: cache))
    }

    /// - Parameters:
    ///   - base: Has the attributes that the sender's base has.
    ///   - amendedAt: Makes them the amended attributes of the newest version, with this time.
    ///   - merges: Keeps the amendments that were made here. An amendment's base is then the version
    ///     itself, or none.
    ///   - read: Returns the next bytes of the stream, or `nil` at its end.
    /// - Returns: The result of a merge.
    @discardableResult
    package func receive(
        into version: Claim, base: Claim?, amendedAt: LogTime? = nil, merges: Bool = false,
        quotaByteCount: Int?, from read: @escaping () async throws -> [UInt8]?
    ) async throws -> AttributeMergeDocument? {
        guard amendedAt != nil || version.version?.attributes?.isProvisional == true else {
            throw AttributeTransferError.notProvisional(reference: version.reference)
        }
        let frames = Frames(read)
        guard let header = AttributeHeader(decoding: try await frames.nextBlock() ?? []),
            header.recent.count <= VersionAttributes.recentByteLimit
        else { throw AttributeTransferError.malformed }
        var attributes = VersionAttributes(id: .random())
        attributes.since = header.since.map(LogTime.init(clamping:))
        attributes.recent = header.recent
        attributes.amendedAt = amendedAt
        let root = header.root
        let old = root == nil ? nil : base?.version?.attributes
        var destination = try await destination(of: version)
        destination.quotaByteCount = quotaByteCount
        if merges, let amendedAt {
            guard base == nil || base?.id == version.id else {
                throw AttributeTransferError.differentBase
            }
            return try await merge(
                frames, isRelative: old != nil, into: version, amendedAt: amendedAt, in: destination
            )
        }
        var prepared = PreparedAttributes(change: AttributeChange(attributes, basis: old?.id))
        if root != nil, root == old?.tree?.root {
            prepared.change.attributes?.tree = old?.tree
            prepared.change.sharesLayers = true
        } else {
            prepared = try await store(
                frames, as: attributes, over: old, reading: tree(old, of: version).reader,
                in: destination)
        }
        try await prepared.ending { change in
            guard change.attributes?.tree?.root == root else {
                throw AttributeTransferError.differentBase
            }
            try await peer.driver.settle(
                .catalog(
                    amendedAt == nil
                        ? .setAttributes(version.id, change) : .amendAttributes(version.id, change))
            )
        }
        try await peer.recorder.record(version.root)
        return merges ? try await carryAmendments(into: version.id, in: destination) : nil
    }

    /// `@unchecked Sendable`: one task reads it.
    private final class Frames: ChangeSource, @unchecked Sendable {
        private let read: () async throws -> [UInt8]?
        private var buffer: [UInt8] = []
        private var rows: ArraySlice<PathChange> = []
        private var last = EditPath.root

        init(_ read: @escaping () async throws -> [UInt8]?) { self.read = read }

        func next() async throws -> PathChange? {
            if rows.isEmpty, let block = try await nextBlock() {
                // The reason does not matter: a client only relays the stream.
                rows = ((try? RunNode(.emptyInline, block: block))?.changes ?? [])[...]
                guard let first = rows.first, last < first.path else {
                    throw AttributeTransferError.malformed
                }
            }
            let row = rows.popFirst()
            if let row { last = row.path }
            return row
        }

        func nextBlock() async throws -> [UInt8]? {
            while true {
                let found = buffer.withUnsafeBytes { bytes in
                    var cursor = ByteCursor(bytes)
                    // It fails until the frame is complete.
                    return (try? cursor.run()).map { (block: $0, end: cursor.position) }
                }
                guard (found?.end ?? buffer.count) <= frameByteLimit else {
                    throw AttributeTransferError.malformed
                }
                if let found {
                    buffer.removeFirst(found.end)
                    return found.block
                }
                guard let bytes = try await read() else {
                    if buffer.isEmpty { return nil }
                    throw AttributeTransferError.malformed
                }
                buffer += bytes
            }
        }
    }
}

extension VersionAttributes {
    /// Equal in all clusters that have the same attributes.
    package var digest: String {
        // SHA-256 is always available.
        (try? BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, header))?.description ?? ""
    }

    fileprivate var header: [UInt8] {
        AttributeHeader(since: since?.milliseconds, recent: recent, root: tree?.root).encoded
    }
}

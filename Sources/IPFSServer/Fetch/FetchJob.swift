import Foundation
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner
import UploadService

/// A request to pin a DAG by its CID. Its blocks go into a resumable upload with the same ID.
package struct FetchJob: Equatable, Sendable {
    package let id: UploadID
    package let root: CID
    package private(set) var pin: PinParameters
    let base: String?
    /// Pins to remove once this one is pinned.
    package let replaces: [PinReference]
    /// The ID of the requesting token. Release 0.2.0 recorded only the owner.
    package let author: String?
    /// Whether the requester may use the blocks of other owners' pins.
    let canRead: Bool
    package internal(set) var document: FetchDocument
    /// The root was already stored and has its claim, so there is no upload.
    var isClaimed = false
    /// The version whose attributes the new one takes.
    var attributeSource: ClaimID?

    package var owner: String? { pin.metadata[PinMetadata.ownerKey] }
    package var created: WallTime { document.created }
    package var state: FetchDocument.State { document.state }
    package var blockCount: Int { document.blocks }
    package var byteCount: Int { document.bytes }
    package var error: String? { document.error }
    package var errorCode: ErrorCode? { document.errorCode.flatMap { ErrorCode(rawValue: $0) } }

    package func isVisible(to token: TokenRecord?) -> Bool {
        token?.maySee(name: pin.name, owner: owner) ?? true
    }

    /// The job's token may have joined another owner since the request.
    func withCurrentOwner(in state: PinsetState) -> FetchJob {
        var job = self
        job.pin.metadata[PinMetadata.ownerKey] = owner.map(state.currentOwner)
        return job
    }

    func isSameRequest(as other: FetchJob) -> Bool {
        root == other.root && pin == other.pin && base == other.base && replaces == other.replaces
            && canRead == other.canRead && attributeSource == other.attributeSource
    }

    private static func canRead(_ token: TokenRecord?) -> Bool {
        token?.mayListAllPins ?? true
    }
}

extension FetchJob {
    private struct Saved: Codable {
        let job: FetchDocument
        let pin: String
        let base: String?
        /// The first replaced root, which is all that release 0.2.0 reads.
        let replaces: String?
        let alsoReplaces: [String]?
        /// One for each replaced root.
        let replacedHolders: [PinReference.Holder?]?
        let canRead: Bool
        let author: String?
        let isClaimed: Bool?
        let attributeSource: Int?
    }

    /// - Throws: `ParameterError` for options that the query of an upload could not carry.
    init(
        id: UploadID, root: CID, pin: PinParameters, base: String?, replaces: [PinReference],
        token: TokenRecord?, at time: WallTime
    ) throws {
        var owned = pin
        if let token { owned.metadata[PinMetadata.ownerKey] = token.owner }
        let query = try QueryString.parse(QueryString.encode(owned.queryItems))
        self.init(
            id: id, root: root, pin: try PinParameters(parsing: query, now: time), base: base,
            replaces: replaces, author: token?.id, canRead: Self.canRead(token),
            document: FetchDocument(id: "\(id)", cid: "\(root)", name: pin.name, created: time))
    }

    package init(id: UploadID, decoding bytes: [UInt8]) throws {
        let saved = try JSONDecoder().decode(Saved.self, from: Data(bytes))
        let roots = [saved.replaces].compactMap(\.self) + (saved.alsoReplaces ?? [])
        let replaces = try zip(roots, saved.replacedHolders ?? roots.map { _ in nil }).map {
            PinReference(root: try CID($0), holder: $1)
        }
        self.init(
            id: id, root: try CID(saved.job.cid),
            pin: try PinParameters(parsing: QueryString.parse(saved.pin), now: saved.job.created),
            base: saved.base, replaces: replaces, author: saved.author,
            canRead: saved.canRead, document: saved.job, isClaimed: saved.isClaimed == true,
            attributeSource: saved.attributeSource.map { ClaimID(rawValue: $0) })
    }

    package func encoded() throws -> [UInt8] {
        let saved = Saved(
            job: document, pin: QueryString.encode(pin.queryItems), base: base,
            replaces: replaces.first?.root.description,
            alsoReplaces: replaces.count > 1 ? replaces.dropFirst().map(\.root.description) : nil,
            replacedHolders: replaces.isEmpty ? nil : replaces.map(\.holder), canRead: canRead,
            author: author, isClaimed: isClaimed ? true : nil,
            attributeSource: attributeSource?.rawValue)
        return Array(try JSONEncoder().encode(saved))
    }
}

/// Why a fetch cannot succeed.
struct FetchError: CodedError {
    let errorCode: ErrorCode
    let description: String

    init(_ errorCode: ErrorCode, _ description: String) {
        self.errorCode = errorCode
        self.description = description
    }
}

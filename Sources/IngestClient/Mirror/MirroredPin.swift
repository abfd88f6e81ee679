import IngestAPI
import Multiformats

/// A version or a plain pin on either side of a mirror.
struct MirroredPin {
    /// What the listing of roots omits.
    struct Options: Equatable {
        /// Without the owner entry.
        var metadata: [String: String] = [:]
        var expiry: WallTime?

        /// These options with the keys of `other`, and the later expiry.
        func merging(_ other: Options) -> Options {
            Options(
                metadata: metadata.merging(other.metadata) { $1 },
                expiry: expiry.flatMap { end in other.expiry.map { max(end, $0) } })
        }
    }

    let root: CID
    var name = ""
    var owner: String?
    var totals = AddParameters().totals
    /// The number is `nil` for a plain pin.
    var version = VersionParameters()
    var tags: [String] = []
    var isLocked = false
    var options: Options?
    var isUnavailable = false
    /// See `CatalogVersion`.
    var attributes: String?
    var hasProvisionalAttributes = false
    var amendedAttributes: String?
    var amendedAt: WallTime?
}

extension MirroredPin {
    init(_ document: DatasetDocument) throws {
        self.init(root: try CID(document.root), name: document.name, owner: document.owner)
        totals.contentByteCount = Int(exactly: document.logicalBytes)
        totals.fileCount = document.files.flatMap { Int(exactly: $0) }
        version.createdAt = document.created
        isUnavailable = document.health == "unavailable"
    }

    init(_ document: CatalogVersion) throws {
        try self.init(document.pin)
        version.number = document.version
        version.message = document.message
        version.batch = document.batch
        version.cidOptions = document.cidOptions
        tags = document.tags
        isLocked = document.lockedUntil != nil
        attributes = document.attributes
        (amendedAttributes, amendedAt) = (document.amendedAttributes, document.amendedAt)
        hasProvisionalAttributes = document.hasProvisionalAttributes == true
        options = Options(metadata: document.metadata, expiry: document.pin.expireAt)
    }
}

extension MirroredPin.Options {
    init(_ pin: PinDocument) {
        self.init(metadata: pin.metadata.filter { $0.key != "token" }, expiry: pin.expireAt)
    }
}

extension ServiceClient {
    /// The live or restorable versions of a dataset, oldest first.
    func mirroredVersions(of dataset: DatasetAddress, removed: Bool = false) async throws
        -> [MirroredPin]
    {
        do {
            return try await catalogVersions(of: dataset, removed: removed).reversed().map {
                try MirroredPin($0)
            }
        } catch let error as ClientError where error.errorCode == .pinNotFound {
            return []
        }
    }

    /// The options of plain pins by root.
    ///
    /// - Parameter selection: Parameters that select an owner.
    func plainPinOptions(_ selection: [QueryItem]) async throws -> [CID: MirroredPin.Options] {
        var options: [CID: MirroredPin.Options] = [:]
        var next: String?
        repeat {
            let query = Self.items([
                "filter": "meta-pin", "name": "", "limit": "1000", "after": next,
            ])
            let found: (values: [PinDocument], next: String?) = try await page(
                APIPath.allocations, query + selection)
            for pin in found.values { options[try CID(pin.cid)] = MirroredPin.Options(pin) }
            next = found.next
        } while next != nil
        return options
    }

    /// The roots with a name, each once and oldest first; without a name, all roots in any order.
    func mirroredPins(named name: String?, owner: String?) async throws -> [MirroredPin] {
        try await datasets(named: name, owner: owner).reversed().map { try MirroredPin($0) }
    }

    /// `nil` unless `root` is pinned.
    func rootPin(_ root: CID) async throws -> PinDocument? {
        do {
            let pin = try await allocation(root.description, owner: nil)
            return pin.type == .meta ? pin : nil
        } catch let error as ClientError where error.errorCode == .pinNotFound {
            return nil
        }
    }
}

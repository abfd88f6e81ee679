import AsyncHTTPClient
import IngestAPI
import NIOCore
import NIOHTTP1

/// Gives the copies of a dataset's versions the attributes of their originals, oldest first.
struct AttributeCopy {
    private let destination: MirrorDestination
    /// The numbers of the last version whose attributes both sides have. Only what differs from it is
    /// transferred.
    private var base: (source: Int, destination: Int)?

    init(to destination: MirrorDestination) { self.destination = destination }

    /// Takes note of a version that the destination has.
    mutating func note(_ pin: MirroredPin, copy: MirroredPin) {
        guard pin.hasSourceAttributes, pin.attributes == copy.attributes else { return }
        base = (pin.number, copy.number)
    }

    /// Call it after the step, which may have been interrupted here in an earlier run.
    ///
    /// - Parameter isNewest: The copy is the newest version, whose attributes can be amended.
    /// - Returns: Whether the copy lacked the attributes.
    mutating func run(for pin: MirroredPin, after step: MirrorPlan.Step, isNewest: Bool)
        async throws -> Bool
    {
        guard pin.hasSourceAttributes || isNewest && pin.amendedAt != nil else { return false }
        let (client, dataset) = (destination.client, DatasetAddress(pin.name))
        var copy: MirroredPin
        if case .keep(let existing) = step {
            copy = existing
        } else if destination.isDryRun {
            return false
        } else {
            copy = try MirroredPin(
                await destination.retrying {
                    try await client.catalogVersion("\(step.number)", of: dataset)
                })
        }
        let isMissing =
            pin.hasSourceAttributes && copy.hasProvisionalAttributes
            && copy.attributes != pin.attributes
        if isMissing, !destination.isDryRun {
            try await merge(pin, into: step.number, base: base)
            copy.attributes = pin.attributes
        }
        note(pin, copy: copy)
        guard isNewest, pin.amendedAt != nil, pin.amendedAttributes != copy.amendedAttributes else {
            return isMissing
        }
        if destination.isDryRun { return isMissing || pin.hasLaterAmendment(than: copy) }
        let own = base?.source == pin.number ? base : nil
        let merge = try await merge(pin, into: step.number, base: own, amendedAt: pin.amendedAt)
        return isMissing || merge.changed > 0
    }

    @discardableResult
    private func merge(
        _ pin: MirroredPin, into number: Int, base: (source: Int, destination: Int)?,
        amendedAt: WallTime? = nil
    ) async throws -> AttributeMergeDocument {
        let response = try await destination.retrying {
            try await transfer(pin, to: number, base: base, amendedAt: amendedAt)
        }
        let merge = try JSONBody.decode(AttributeMergeDocument.self, from: response)
        if merge.conflicts > 0 {
            let kept = amendedAt == nil ? "source" : "destination"
            destination.context.notify(
                "warning: both sides have changed the attributes of \(merge.conflicts.counting("object")) "
                    + "of \(pin.name), and the destination shows those of the \(kept): "
                    + merge.paths.prefix(10).joined(separator: ", "))
        }
        return merge
    }

    private func transfer(
        _ pin: MirroredPin, to number: Int, base: (source: Int, destination: Int)?,
        amendedAt: WallTime?
    ) async throws -> [UInt8] {
        func request(
            _ method: HTTPMethod, of client: ServiceClient, _ dataset: DatasetAddress, number: Int,
            base: Int?, _ more: [QueryItem]
        ) throws -> HTTPClientRequest {
            client.request(
                method, try ServiceClient.path(dataset, ["versions", "\(number)", "attributes"]),
                ServiceClient.items(["owner": dataset.owner, "base": base.map { "\($0)" }]) + more)
        }
        let (source, client) = (destination.source, destination.client)
        let download = try await source.execute(
            request(
                .GET, of: source, DatasetAddress(pin.name, owner: pin.owner ?? "none"),
                number: pin.number, base: base?.source,
                ServiceClient.items(["amended": amendedAt.map { _ in "true" }])))
        var upload = try request(
            .PUT, of: client, DatasetAddress(pin.name), number: number, base: base?.destination,
            ServiceClient.items(["amended-at": amendedAt?.description, "merge": "true"]))
        upload.body = .stream(download.body, length: .unknown)
        return try await client.call(upload).bytes
    }
}

extension MirroredPin {
    /// A plan also lists the destination's own newest version, without a number.
    fileprivate var hasSourceAttributes: Bool { attributes != nil && version.number != nil }

    /// Whether an edit has changed only its attributes, and the other copy has not seen that.
    fileprivate func hasLaterAmendment(than other: MirroredPin) -> Bool {
        guard let time = amendedAt, amendedAttributes != other.amendedAttributes else {
            return false
        }
        return other.amendedAt.map { $0 < time } ?? true
    }
}

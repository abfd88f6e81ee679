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
    /// - Returns: Whether the copy lacked the attributes.
    mutating func run(for pin: MirroredPin, after step: MirrorPlan.Step) async throws -> Bool {
        guard pin.hasSourceAttributes else { return false }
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
        let isMissing = copy.hasProvisionalAttributes && copy.attributes != pin.attributes
        if isMissing, !destination.isDryRun {
            try await destination.retrying { [self] in try await transfer(pin, to: step.number) }
            copy.attributes = pin.attributes
        }
        note(pin, copy: copy)
        return isMissing
    }

    private func transfer(_ pin: MirroredPin, to number: Int) async throws {
        func request(
            _ method: HTTPMethod, of client: ServiceClient, _ dataset: DatasetAddress, number: Int,
            base: Int?
        ) throws -> HTTPClientRequest {
            client.request(
                method, try ServiceClient.path(dataset, ["versions", "\(number)", "attributes"]),
                ServiceClient.items(["owner": dataset.owner, "base": base.map { "\($0)" }]))
        }
        let (source, client) = (destination.source, destination.client)
        let download = try await source.execute(
            request(
                .GET, of: source, DatasetAddress(pin.name, owner: pin.owner ?? "none"),
                number: pin.number, base: base?.source))
        var upload = try request(
            .PUT, of: client, DatasetAddress(pin.name), number: number, base: base?.destination)
        upload.body = .stream(download.body, length: .unknown)
        _ = try await client.call(upload)
    }
}

extension MirroredPin {
    /// A plan also lists the destination's own newest version, without a number.
    fileprivate var hasSourceAttributes: Bool { attributes != nil && version.number != nil }
}

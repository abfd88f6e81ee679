import Multiformats

/// The `Pin` object of the IPFS Pinning Service API.
package struct PinningRequest: Equatable, Sendable, Codable {
    /// The specification's limit. Origins are only displayed, so further ones are dropped.
    private static let originLimit = 20

    package var cid: String
    package var name: String?
    package var origins: [String]?
    package var meta: [String: String]?

    package init(cid: CID, name: String, origins: [String], meta: [String: String]) {
        self.cid = cid.description
        self.name = name
        self.origins = Array(origins.prefix(Self.originLimit))
        self.meta = meta
    }

    /// Validates the request like the query of an upload.
    package func parameters(now: WallTime) throws(ParameterError) -> PinParameters {
        var pin = PinParameters()
        pin.name = name ?? ""
        pin.origins = Array((origins ?? []).prefix(Self.originLimit))
        pin.metadata = meta ?? [:]
        return try PinParameters(parsing: pin.queryItems, now: now)
    }
}

/// The `PinStatus` object.
package struct PinningStatus: Equatable, Sendable, Codable {
    package enum State: String, CaseIterable, Sendable, Codable {
        case queued, pinning, pinned, failed
    }

    /// The CID, because a root has one pin however often it is requested.
    package var requestid: String
    package var status: State
    package var created: WallTime
    package var pin: PinningRequest
    package var delegates: [String]
    package var info: [String: String] = [:]

    package init(_ pin: PinningRequest, _ status: State, created: WallTime, delegate: PeerID) {
        requestid = pin.cid
        self.pin = pin
        self.status = status
        self.created = created
        // One is required, but there is no libp2p address to connect to.
        delegates = ["/p2p/\(delegate)"]
    }
}

/// The `PinResults` object: the number of matches, and the newest of them.
package struct PinningResults: Equatable, Sendable, Codable {
    package private(set) var count = 0
    package private(set) var results: [PinningStatus] = []

    package init() {}

    /// - Parameter olderCount: Further matches, which are too old to be listed.
    package mutating func add(
        _ statuses: [PinningStatus], matching filter: PinningFilter, olderCount: Int = 0
    ) {
        let matches = statuses.filter(filter.matches)
        count += matches.count + olderCount
        results = Array((results + matches).sorted { $0.created > $1.created }.prefix(filter.limit))
    }
}

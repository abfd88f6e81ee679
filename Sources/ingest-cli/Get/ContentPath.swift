import Importer
import IngestAPI
import IngestClient
import Multiformats

/// A root and an optional path below it. The root is a CID, optionally after `/ipfs/`, or a name.
struct ContentPath {
    var root: CID
    var names: [[UInt8]]
    /// The default name for a download: the last component of the argument.
    let lastName: [UInt8]

    init(_ argument: RawArgument, owner: String?, _ client: ServiceClient) async throws {
        try await self.init(argument) { try await client.resolveRoot($0, owner: owner) }
    }

    /// A dataset name may contain slashes; the shortest prefix that names a dataset is the root.
    init(_ argument: RawArgument, resolve: (String) async throws -> CID) async throws {
        let slash = UInt8(ascii: "/")
        let scheme = ["ipfs://", "/ipfs/", "ipfs/"].first { argument.bytes.starts(with: $0.utf8) }
        let text = argument.bytes.dropFirst(scheme?.utf8.count ?? 0)
        let parts = text.split(separator: slash)
        guard let last = parts.last else {
            throw CommandOutcome(.local, "'\(argument)' has no root; specify a CID or dataset name")
        }
        guard parts.allSatisfy({ PathSafety.isComponent(Array($0)) }) else {
            throw CommandOutcome(.local, "'\(argument)' must not contain '.' or '..' components")
        }
        let found = try await Self.findRoot(in: text, parts, resolve)
        root = found.root
        names = parts.dropFirst(found.partCount).map { Array($0) }
        lastName = Array(last)
    }

    private static func findRoot(
        in text: ArraySlice<UInt8>, _ parts: [ArraySlice<UInt8>],
        _ resolve: (String) async throws -> CID
    ) async throws -> (root: CID, partCount: Int) {
        let first = String(decoding: parts[0], as: UTF8.self)
        // Text that is not a CID is a name.
        if let cid = try? CID(first) { return (cid, 1) }
        var reason = "'\(first)' is not a CID or a dataset name"
        for (index, part) in parts.enumerated() {
            guard let name = String(validating: text[..<part.endIndex], as: UTF8.self),
                name.utf8.count <= PinParameters.maximumNameByteCount
            else { break }
            do {
                let root = try await resolve(name)
                return (root, index + 1)
            } catch ClientError.refused(let document) where [400, 404].contains(document.status) {
                if index == 0 { reason = document.message }
            }
        }
        throw CommandOutcome(.local, reason)
    }

    /// Follows the path from the root, with one request for each block.
    func terminal(_ client: ServiceClient) async throws -> CID {
        try await terminal { try await client.loadVerifiedBlock($0, in: root) }
    }

    /// Follows the path from the root.
    func terminal(load: (CID) async throws -> [UInt8]) async throws -> CID {
        var resolver = PathResolver(root: root, path: names)
        while true {
            switch try resolver.next() {
            case .needBlock(let cid):
                let block = try await load(cid)
                try block.withUnsafeBytes { try resolver.supply($0, for: cid) }
            case .resolved(let resolution):
                return resolution.terminal
            }
        }
    }
}

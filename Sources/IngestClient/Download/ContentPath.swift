import FileImport
import Importer
import IngestAPI
import Multiformats

/// A root and an optional path below it. The root is a CID or a reference to a dataset's version,
/// optionally after `/ipfs/`.
package struct ContentPath {
    private static let slash = UInt8(ascii: "/")
    /// Enough for any name with a tag, and for the component that can tell two datasets apart.
    private static let referenceByteLimit = 4096

    package var root: CID
    package var names: [[UInt8]]
    /// The default name for a download: the last component of the argument.
    package let lastName: [UInt8]
    /// What the service has answered for a reference; `nil` for a CID.
    package private(set) var resolution: ResolutionDocument?

    /// The dataset, if the reference names no version and the newest one lacks S3 objects.
    package var incompleteDataset: String? {
        resolution?.incomplete == true ? resolution?.name : nil
    }

    /// - Parameter resolve: Splits a reference into its root and path. It is not called for a CID.
    package init(_ argument: RawPath, resolve: (String) async throws -> ResolutionDocument)
        async throws
    {
        let scheme = ["ipfs://", "/ipfs/", "ipfs/"].first { argument.bytes.starts(with: $0.utf8) }
        let text = argument.bytes.dropFirst(scheme?.utf8.count ?? 0)
        let parts = text.split(separator: Self.slash)
        guard let first = parts.first, let last = parts.last else {
            throw DownloadError.failed("'\(argument)' has no root; specify a CID or dataset name")
        }
        // Text that is not a CID is a name.
        if let cid = try? CID(String(decoding: first, as: UTF8.self)) {
            (root, names) = (cid, parts.dropFirst().map { Array($0) })
        } else {
            // With a version, the scheme may be the beginning of a name, as in `ipfs/x@latest`.
            let mayBeName = scheme != nil && text.contains(UInt8(ascii: "@"))
            let found = try await Self.find(
                mayBeName ? [argument.bytes[...], text] : [text], resolve)
            (root, names) = (try CID(found.document.root), found.names)
            resolution = found.document
        }
        guard names.allSatisfy({ PathSafety.isComponent($0) }) else {
            throw DownloadError.failed("'\(argument)' must not contain '.' or '..' components")
        }
        // A dataset may be named `..`.
        lastName = PathSafety.isComponent(Array(last)) ? Array(last) : Array("\(root)".utf8)
    }

    /// Resolves the first of the spellings that the service knows.
    private static func find(
        _ spellings: [ArraySlice<UInt8>], _ resolve: (String) async throws -> ResolutionDocument
    ) async throws -> (document: ResolutionDocument, names: [[UInt8]]) {
        var failure = DownloadError.failed("the root is not a CID or a dataset name")
        for text in spellings {
            guard let reference = reference(in: text) else { continue }
            do {
                let found = try await resolve(reference)
                let path = Array(found.path.utf8) + text.dropFirst(reference.utf8.count)
                return (found, path.split(separator: slash).map { Array($0) })
            } catch ClientError.refused(let document) where [400, 404].contains(document.status) {
                failure = .unresolved(document)
            }
        }
        throw failure
    }

    /// The leading components that fit into a request: file names need not be UTF-8.
    private static func reference(in text: ArraySlice<UInt8>) -> String? {
        let ends = (text.indices.filter { text[$0] == slash } + [text.endIndex]).filter {
            (1...referenceByteLimit).contains($0 - text.startIndex)
        }
        return ends.reversed().lazy.compactMap { String(validating: text[..<$0], as: UTF8.self) }
            .first
    }

    /// Follows the path from the root, with one request for each block.
    package func terminal(_ client: ServiceClient) async throws -> CID {
        try await terminal { try await client.loadVerifiedBlock($0, in: root) }
    }

    /// Follows the path from the root.
    package func terminal(load: (CID) async throws -> [UInt8]) async throws -> CID {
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

    /// Reports the verified entries of a directory in stored order, or else the file itself.
    ///
    /// - Parameter visit: Receives a name, a CID and the cumulative size of the entry's blocks.
    package func list(
        _ client: ServiceClient, visit: ([UInt8], CID, UInt64) throws -> Void
    ) async throws {
        let terminal = try await terminal(client)
        let block = try await client.loadVerifiedBlock(terminal, in: root)
        let node = try block.withUnsafeBytes { try UnixFSNode(cid: terminal, block: $0) }
        guard node.isDirectory else {
            let byteCount = node.links.reduce(UInt64(block.count)) { $0 &+ $1.tsize }
            return try visit(names.last ?? [], terminal, byteCount)
        }
        let batches = TreeBatches(DirectBlocks(client, in: [root]))
        try await batches.forEachEntry(of: terminal, block: block) {
            try visit($0.name, $0.cid, $0.tsize)
        }
    }
}

import FileImport
import IngestAPI
import Multiformats

/// Requests for the base. Each returns `nil` if the upload proceeds without one.
extension UploadContext {
    /// - Parameter name: The name of the upload, for `UploadBase.newestVersion`.
    func describeBase(name: String) async throws -> (root: CID, isComplete: Bool)? {
        var (name, query) = (name, [QueryItem(name: "own", value: "true")])
        if case .root(let text, let owner) = base {
            guard !text.isEmpty else {
                throw SourceError("the base is empty; specify a CID or a dataset name")
            }
            name = text
            query = ServiceClient.items(["owner": owner])
        }
        guard base != .disabled, !name.isEmpty else { return nil }
        return try await requestBase {
            let document: BaseDocument = try await client.get("/bases/\(escaped(name))", query)
            return (try CID(document.root), document.complete)
        }
    }

    func baseBlocks(_ root: CID) async throws -> BaseBlocks? {
        try await requestBase {
            try await BaseBlocks.download(root, heldBy: baseHold, client, scratch: workshop.scratch)
        }
    }

    /// Finds the base's blocks without listing them, unless that would mean hashing files again.
    ///
    /// - Parameter isSubtree: The source is only a part of the new version.
    func baseBlocks(_ base: (root: CID, isComplete: Bool), cache: HashCache?, isSubtree: Bool)
        async throws -> BaseBlocks?
    {
        var files = rehashes ? nil : cache.map(HashCacheReader.init)
        let isCacheOfBase = files?.root?.asV1 == base.root.asV1
        guard base.isComplete, isCacheOfBase || isSubtree else {
            return try await baseBlocks(base.root)
        }
        let blocks = BaseBlocks(
            root: base.root, heldBy: baseHold, isComplete: true, scratch: workshop.scratch)
        blocks.isExhaustive = false
        if let cache, isCacheOfBase {
            try HashCacheNodes.read(cache, of: base.root, blocks.add)
            return blocks
        }
        while !blocks.isExhaustive {
            var cids: [CID] = []
            while cids.count < BaseDocument.lookupLimit, let record = files?.next() {
                cids.append(record.file.cid)
            }
            if cids.isEmpty { break }
            try await lookUp(cids, in: blocks)
        }
        return blocks
    }

    /// After a failure that does not end the upload, all remaining blocks are sent.
    func lookUp(_ cids: [CID], in blocks: BaseBlocks) async throws {
        if try await requestBase({ try await blocks.lookUp(cids, client) }) == nil {
            blocks.isExhaustive = true
        }
    }

    /// - Returns: `nil` if the upload proceeds without a base.
    private func requestBase<Value>(_ request: () async throws -> Value) async throws -> Value? {
        var (retries, rejectionCount) = (self.retries, 0)
        let isExplicit = base != .newestVersion
        while true {
            do {
                let value = try await request()
                retries.noteProgress()
                return value
            } catch let error as ClientError {
                // A base that lost data stays unavailable, and a full upload is what repairs it.
                if !error.isOfService { rejectionCount += 1 }
                if isResumable, error.isPassing, rejectionCount <= 4 {
                    try await retries.wait(after: error)
                    continue
                }
                guard !isExplicit, !error.isOfService else { throw error }
                // The upload itself reports errors of the address or the token.
                if error.isPassing { notify("uploading without a base: \(error.cause)") }
                return nil
            }
        }
    }

}

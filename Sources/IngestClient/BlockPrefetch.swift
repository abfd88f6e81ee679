import Multiformats

/// Verified blocks one by one, with those that will be wanted soon already on their way.
package struct BlockPrefetch {
    /// Requests at once.
    package static let windowCount = 16
    /// Blocks of outer levels wait while a walk descends, and skipped blocks are never taken.
    private static let heldLimit = 3 * windowCount

    let client: ServiceClient
    private let dataset: CID?
    private var underWay: [CID: Task<[UInt8], any Error>] = [:]
    /// The keys of `underWay`, oldest first.
    private var order: [CID] = []

    package init(_ client: ServiceClient, in dataset: CID?) {
        self.client = client
        self.dataset = dataset
    }

    /// - Parameter soon: What will be wanted after it.
    package mutating func block(_ cid: CID, soon: [CID]) async throws -> [UInt8] {
        let wanted = [cid] + soon.prefix(Self.windowCount - 1)
        for one in wanted where underWay[one] == nil {
            if order.count >= Self.heldLimit,
                let stale = order.firstIndex(where: { !wanted.contains($0) })
            {
                underWay.removeValue(forKey: order.remove(at: stale))?.cancel()
            }
            // Not children of a group, because they outlive this call; `cancel` ends them.
            underWay[one] = Task { [client, dataset] in
                try await client.loadVerifiedBlock(one, in: dataset)
            }
            order.append(one)
        }
        order.removeAll { $0 == cid }
        guard let task = underWay.removeValue(forKey: cid) else {
            return try await client.loadVerifiedBlock(cid, in: dataset)
        }
        return try await withTaskCancellationHandler {
            try await task.value
        } onCancel: {
            task.cancel()
        }
    }

    package func cancel() {
        for task in underWay.values { task.cancel() }
    }
}

extension ServiceClient {
    /// One block, verified.
    package func loadVerifiedBlock(_ cid: CID, in dataset: CID? = nil, from peer: String? = nil)
        async throws -> [UInt8]
    {
        if let data = cid.identityData { return data }
        let block = try await loadBlock(cid, in: dataset, from: peer)
        guard try block.withUnsafeBytes({ try BlockVerifier().verify(cid, $0) }) else {
            throw VerificationError.wrongBytes(cid)
        }
        return block
    }
}

import AsyncSupport
import Multiformats
import PosixIO

/// The place of one batch in the queue of the `HashService`.
///
/// Submit blocks early and ask for their results late: until then, they wait for others to fill the
/// lanes. Releasing the ticket ends that wait too.
package final class HashTicket: Sendable {
    private let number: Int

    /// - Parameter isBulk: The batch belongs to a long transfer, and its blocks are on their way.
    ///   Such batches wait briefly for each other, even after `hurry`.
    package init(isBulk: Bool = false) {
        number = HashService.shared.update { $0.open(isBulk: isBulk, at: $1) }
    }

    deinit { HashService.shared.update { [number] queue, _ in queue.close(number) } }

    /// Declares that the caller cannot continue without the batch.
    package func hurry() { HashService.shared.update { $0.hurry(number, at: $1) } }

    /// Declares that no blocks are on their way any longer.
    package func withdraw() { HashService.shared.update { queue, _ in queue.withdraw(number) } }

    /// Hurries the batch, and waits for its result.
    package func wait<Value>(for result: Completion<Value>) async throws -> Value {
        if !result.isDone { hurry() }
        return try await result.value()
    }

    /// Starts computing SHA-256 digests.
    ///
    /// - Parameter completion: Must retain the memory of the messages. It runs on any thread,
    ///   possibly before this call returns.
    package func submit(
        _ messages: [BatchSHA256.Parts], completion: @escaping @Sendable ([[UInt8]]) -> Void
    ) {
        let byteCount = messages.reduce(0) {
            $0 + $1.prefix.count + $1.payload.count + $1.suffix.count
        }
        guard byteCount > HashService.inlineByteCount else {
            withdraw()
            return completion(BatchSHA256.digests(ofParts: messages))
        }
        let request = HashRequest(messages, ticket: number, arrival: .now, completion: completion)
        HashService.shared.update { queue, _ in queue.add(request) }
    }

    /// Starts checking whether each block matches its CID.
    ///
    /// - Parameters:
    ///   - workers: For the other hash functions.
    ///   - conclude: Gets the verdicts on any thread. It retains the memory of borrowed blocks.
    package func verify<Block: Sendable, Value>(
        _ batch: BlockBatch<Block>, otherwiseOn workers: WorkerPool,
        conclude: @escaping @Sendable ([Bool]) throws -> Value
    ) -> Completion<Value> {
        guard batch.isAllSHA256 else {
            withdraw()
            return workers.start { try conclude(batch.verdicts()) }
        }
        let result = Completion<Value>()
        let empty = UnsafeRawBufferPointer(start: nil, count: 0)
        submit(batch.blocks.map { (empty, $0.withBytes { $0 }, empty) }) { digests in
            let verdicts = zip(batch.blocks, digests).map { block, digest in
                block.cid.withDigest { $0.elementsEqual(digest) }
            }
            result.resolve(Result { try conclude(verdicts) })
        }
        return result
    }
}

extension BlockBatch where Block: Sendable {
    /// Whether each block matches its CID.
    ///
    /// - Parameter ticket: Its holder decides when to hurry. Without one, the blocks are not delayed.
    package func verdicts(ticket: HashTicket? = nil, otherwiseOn workers: WorkerPool) async throws
        -> [Bool]
    {
        guard byteCount > HashService.inlineByteCount else { return try verdicts() }
        let used = ticket ?? HashTicket()
        defer { withExtendedLifetime(used) {} }
        if ticket == nil { used.hurry() }
        return try await used.verify(self, otherwiseOn: workers) { $0 }.value()
    }
}

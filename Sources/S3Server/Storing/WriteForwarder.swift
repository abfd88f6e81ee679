import CoreMetrics
import EditService
import IngestServer
import Logging
import Multiformats
import NIOCore
import PeerRuntime
import PeerTransport
import Pinset
import S3Protocol

/// Passes the small PUTs of a contended draft to one peer, where they share a batch (RFC 0031).
///
/// A message is a `ForwardedWrite`, the content and the sender's lease, each after its length.
/// A response is `stored <cid>`, `declined`, or an S3 error's code and message.
struct WriteForwarder: Sendable {
    private enum Outcome {
        case stored(cid: String)
        case notStored
        /// The other peer may have stored it, or may still do so while the key is unchanged.
        case unknown(since: DraftPosition, cause: any Error)
    }

    /// The sender holds memory too, so two peers could wait for each other.
    private static let memoryTimeout = Duration.milliseconds(500)

    let store: BucketStore

    // MARK: Sending

    /// Stores a small object, through another peer if that is cheaper.
    ///
    /// - Returns: The CID of the file.
    /// - Throws: The error of the write, or `serviceUnavailable` if its outcome is unknown.
    func put(
        _ content: inout ByteBuffer, as write: ObjectWrite, _ attributes: ObjectAttributes,
        time: Int64, with importer: FileImporter
    ) async throws -> String {
        func storeHere(if precondition: DraftRequest.Precondition?) async throws -> String {
            try await importer.write(small: &content, if: precondition) {
                write.changes(setting: $0, attributes, time: time)
            }.cid.description
        }
        switch try await forward(
            content, as: write, attributes, time: time, to: importer.destination)
        {
        case .stored(let cid): return cid
        case .notStored: return try await storeHere(if: nil)
        case .unknown(let seen, let cause):
            do {
                // Of two writes with this precondition, at most one succeeds.
                return try await storeHere(if: .init(write.path, isUnchangedSince: seen))
            } catch is DraftRequest.Precondition.Failure {
                throw S3Error(
                    .serviceUnavailable,
                    "the write may or may not have been stored (\(cause)); retry")
            }
        }
    }

    private func forward(
        _ content: ByteBuffer, as write: ObjectWrite, _ attributes: ObjectAttributes, time: Int64,
        to destination: EditDestination
    ) async throws -> Outcome {
        // After a lost response, the retry of a conditional write would conflict with itself.
        guard write.conditions.isEmpty, let client = store.maker.client as? PeerClient,
            let (peer, seen) = try await target(for: destination), !client.isSilent(peer.peer),
            let lease = try await store.services.admission.leaseForForwarding(),
            routes({ $0.begin(sendingTo: peer.peer, at: .now) })
        else { return .notStored }
        var hasFailed = true
        defer { routes { $0.end(sendingTo: peer.peer, hasFailed: hasFailed, at: .now) } }
        var forwarded = ForwardedWrite(options: destination.options)
        (forwarded.intent, forwarded.quotaByteCount) = (
            destination.intent, destination.quotaByteCount
        )
        forwarded.actor = AuditActor.current.first ?? AuditActor()
        (forwarded.key, forwarded.time) = (write.key, Int(time))
        forwarded.attributes = attributes.stored
        forwarded.seen = seen
        switch await client.deliver(
            write: Self.message(forwarded, content, under: lease),
            minimumIndex: store.driver.position.applied,
            to: peer)
        {
        case .answered(let response):
            let words = String(buffer: response).split(separator: " ", maxSplits: 1)
            let (verdict, detail) = (words.first ?? "", String(words.dropFirst().first ?? ""))
            if verdict == "declined" {
                hasFailed = false
                return .notStored
            }
            if verdict == "stored" {
                hasFailed = false
                Counter(label: "ingestd_draft_forwarded_total").increment()
                return .stored(cid: detail)
            }
            let code = S3Error.Code(rawValue: String(verdict)) ?? .internalError
            hasFailed = code.status >= 500
            throw S3Error(code, detail)
        case .undelivered(let error):
            store.maker.log.info(
                "cannot forward a write; storing it here", metadata: ["error": "\(error)"])
            return .notStored
        case .unknown(let error): return .unknown(since: seen, cause: error)
        }
    }

    private func target(for destination: EditDestination) async throws -> (
        PeerRecord, DraftPosition
    )? {
        guard let draft = destination.draftID, routes({ $0.isContended(draft, at: .now) }) else {
            return nil
        }
        return try await store.driver.read(.applied) { [own = store.maker.peer.id] state in
            let candidates = state.members.filter { $0.status == .up && !$0.isDraining }
            let target = WriteRoutes.target(for: draft, among: candidates.map(\.peer))
            let seen = Self.position(of: draft, in: state)
            return candidates.first { $0.peer == target && $0.peer != own }.map { ($0, seen) }
        }
    }

    static func position(of draft: DraftID, in state: PinsetState) -> DraftPosition {
        var position = state.draftPosition(of: draft.name, in: draft.dataset)
        position.sequence = Int(clamping: state.appliedIndex.rawValue)
        return position
    }

    private func routes<Value: Sendable>(_ change: (inout WriteRoutes) -> Value) -> Value {
        store.drafts.writer.updateRoutes(change)
    }

    static func message(_ write: ForwardedWrite, _ content: ByteBuffer, under lease: LeaseCondition)
        -> ByteBuffer
    {
        let (head, lease) = (write.encoded, lease.text.utf8)
        var message = ByteBuffer()
        message.reserveCapacity(12 + head.count + content.readableBytes + lease.count)
        message.writeInteger(UInt32(head.count))
        message.writeBytes(head)
        message.writeInteger(UInt32(content.readableBytes))
        message.writeImmutableBuffer(content)
        message.writeInteger(UInt32(lease.count))
        message.writeBytes(lease)
        return message
    }

    // MARK: Receiving

    /// - Throws: Only if nothing has been written.
    func respond(to message: ByteBuffer) async throws -> ByteBuffer {
        var rest = message
        // The body of a connection that was cut ends like a complete one.
        guard let head = rest.readLengthPrefixedSlice(as: UInt32.self),
            let content = rest.readLengthPrefixedSlice(as: UInt32.self),
            let tail = rest.readLengthPrefixedSlice(as: UInt32.self),
            let lease = LeaseCondition(text: String(buffer: tail))
        else { throw S3Error(.incompleteBody, "the forwarded write is incomplete") }
        let forwarded = try ForwardedWrite(decoding: Array(buffer: head))
        return try await BodyBudget.shared.withMemory(
            byteCount: content.readableBytes, for: forwarded.actor.owner, within: Self.memoryTimeout
        ) {
            do {
                let fence = store.services.admission.admitForwarded(under: lease)
                let cid = try await forwarded.actor.perform(behind: fence) {
                    try await write(content, forwarded)
                }
                return ByteBuffer(string: "stored \(cid)")
            } catch is DraftRequest.Precondition.Failure, LogError.refused(_, .late) {
                return ByteBuffer(string: "declined")
            } catch {
                let failure = store.failure(error, requestID: "forwarded")
                return ByteBuffer(string: "\(failure.code.rawValue) \(failure.message)")
            }
        }
    }

    private func write(_ content: ByteBuffer, _ forwarded: ForwardedWrite) async throws -> CID {
        var destination = EditDestination(
            options: forwarded.options, intent: forwarded.intent,
            quotaByteCount: forwarded.quotaByteCount)
        destination.options.coordinator = store.maker.peer.id
        let write = try ObjectWrite(key: forwarded.key)
        let (attributes, time) = (
            ObjectAttributes(stored: forwarded.attributes), Int64(forwarded.time)
        )
        let importer = FileImporter(store: store, destination: destination, token: nil)
        var content = content
        let precondition = DraftRequest.Precondition(write.path, isUnchangedSince: forwarded.seen)
        return try await importer.write(small: &content, if: precondition) {
            write.changes(setting: $0, attributes, time: time)
        }.cid
    }
}

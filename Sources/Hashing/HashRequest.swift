import CSHA256
import Multiformats

/// Messages whose digests are delivered together.
///
/// `@unchecked Sendable`: each job belongs either to the queue or to one pass, and the lock of the
/// queue guards the two variables.
final class HashRequest: @unchecked Sendable {
    typealias Job = UnsafeMutablePointer<ingestd_sha256_job>

    let ticket: Int
    let arrival: ContinuousClock.Instant
    /// The jobs that no pass has taken. The next one is last.
    var waiting: [Job]
    var incompleteCount: Int
    private let jobs: UnsafeMutableBufferPointer<ingestd_sha256_job>
    private let completion: @Sendable ([[UInt8]]) -> Void

    /// - Parameters:
    ///   - messages: At least one.
    ///   - completion: Must retain the memory of the messages.
    init(
        _ messages: [BatchSHA256.Parts], ticket: Int, arrival: ContinuousClock.Instant,
        completion: @escaping @Sendable ([[UInt8]]) -> Void
    ) {
        let first = Job.allocate(capacity: messages.count)
        first.initialize(repeating: ingestd_sha256_job(), count: messages.count)
        for (number, parts) in messages.enumerated() {
            first[number].message = BatchSHA256.message(of: parts)
        }
        jobs = UnsafeMutableBufferPointer(start: first, count: messages.count)
        waiting = messages.indices.reversed().map { first + $0 }
        incompleteCount = messages.count
        self.ticket = ticket
        self.arrival = arrival
        self.completion = completion
    }

    deinit { jobs.deallocate() }

    func deliver() {
        completion(jobs.map { withUnsafeBytes(of: $0.value) { Array($0) } })
    }
}

/// The jobs that one thread hashes together.
struct HashPass {
    private(set) var entries: [(request: HashRequest, job: HashRequest.Job)] = []
    private(set) var byteCount = 0

    mutating func append(_ job: HashRequest.Job, of request: HashRequest) {
        entries.append((request, job))
        let (prefix, payload, suffix) = job.pointee.message.parts
        byteCount += prefix.count + payload.count + suffix.count - job.pointee.hashed_byte_count
    }

    /// Returns when a lane would become idle. The longer jobs are then still incomplete.
    func run(features: UInt32) {
        let jobs: [HashRequest.Job?] = entries.map(\.job)
        withExtendedLifetime(entries) { ingestd_sha256_advance(features, jobs, jobs.count) }
    }
}

import EditService
import NIOCore
import Pinset
import Testing

@testable import S3Server
@testable import ingestd

struct S3PartBatchTests {
    private let now = ContinuousClock.now

    private func withDestination(_ body: (EditDestination) async throws -> Void) async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            let store = api.daemon.s3.responder.store
            try await body(store.destination(in: store.writableBucket("data", for: nil), for: nil))
        }
    }

    private func part(_ byteCount: Int) -> PartQueue.Part {
        PartQueue.Part([ByteBuffer(repeating: 0, count: byteCount)]) { _ in
            throw CancellationError()
        }
    }

    @Test func onlyConcurrentPartsThatGetMemoryAreBuffered() async throws {
        try await withDestination { destination in
            var queue = PartQueue(memoryByteCount: 20)
            func begin(_ number: Int, after seconds: Int = 0) -> Bool {
                queue.begin(
                    number, byteCount: 10, to: destination, in: "a", at: now + .seconds(seconds))
            }
            // The first part is alone, the second 2 is a retry, and 4 gets no memory.
            #expect([1, 2, 2, 3, 4].map { begin($0) } == [false, true, false, true, false])
            for _ in 0..<2 { queue.arrive(nil, byteCount: 10, in: "a") }
            for number in [1, 2, 2, 3, 4] { queue.end(number, in: "a", at: now) }
            #expect(begin(5, after: 1))
            queue.arrive(nil, byteCount: 10, in: "a")
            queue.end(5, in: "a", at: now + .seconds(1))
            #expect(!begin(6, after: 3))
        }
    }

    @Test func aPartThatDoesNotFitLeadsTheNextBatch() async throws {
        try await withDestination { destination in
            var queue = PartQueue(memoryByteCount: 100)
            for number in 1...5 {
                _ = queue.begin(number, byteCount: 10, to: destination, in: "a", at: now)
            }
            let parts = [part(10), part(10), part(10)]
            queue.arrive(parts[0], byteCount: 10, in: "a")
            guard case .wait(let arrival) = queue.step(in: "a", room: 15) else {
                Issue.record("the batch does not wait for the bodies that are arriving")
                return
            }
            queue.arrive(nil, byteCount: 10, in: "a")
            for part in parts.dropFirst() { queue.arrive(part, byteCount: 10, in: "a") }
            #expect(arrival.isDone && parts.map(\.turn.isDone) == [true, false, false])
            guard case .store(let second) = queue.step(in: "a", room: 15),
                case .close = queue.step(in: "a", room: 5)
            else {
                Issue.record("the batch does not take exactly the part that fits")
                return
            }
            queue.close("a")
            #expect(second === parts[1] && !second.turn.isDone)
            let turn = try await parts[2].turn.value()
            #expect(turn == .lead)
        }
    }

    @Test func aCorruptPartFailsAlone() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            let id = try await api.signed("POST /data/key?uploads").values(of: "UploadId")[0]
            let statuses = try await withThrowingTaskGroup { group in
                for number in 1...5 {
                    group.addTask {
                        let digest = number == 3 ? ["content-md5": "1B2M2Y8AsgTpgAmY7PhCfg=="] : [:]
                        return try await api.trySigned(
                            "PUT /data/key?uploadId=\(id)&partNumber=\(number)",
                            String(repeating: "\(number)", count: 1_200_000), headers: digest
                        ).status
                    }
                }
                return try await group.reduce(into: [Int]()) { $0.append($1) }
            }
            #expect(statuses.sorted() == [200, 200, 200, 200, 400])
            let listed = try await api.signed("GET /data/key?uploadId=\(id)")
            #expect(listed.values(of: "PartNumber") == ["1", "2", "4", "5"])
            try await api.signed("DELETE /data/key?uploadId=\(id)")
            #expect(try await api.draftNames().isEmpty)
        }
    }
}

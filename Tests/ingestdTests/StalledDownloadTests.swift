import HTTPTypes
import Hummingbird
import NIOCore
import Testing

@Suite(.serialized) struct StalledDownloadTests {
    /// Stalls in the first write, and compares the body with the expected one.
    private final class Client: ResponseBodyWriter {
        var expected: ByteBuffer
        private var stall: (() async -> Void)?

        init(expecting expected: ByteBuffer, stall: @escaping () async -> Void) {
            self.expected = expected
            self.stall = stall
        }

        func write(_ buffer: ByteBuffer) async throws {
            await stall.take()?()
            let isExpected = expected.readSlice(length: buffer.readableBytes) == buffer
            try #require(isExpected, "wrong bytes, \(expected.readableBytes) before the end")
        }

        func finish(_ trailingHeaders: HTTPFields?) async throws {}
    }

    @Test(arguments: ["raw-leaves=true", "raw-leaves=false"])
    func aFileOfSeveralBatchesArrivesIntact(options: String) async throws {
        try await InProcessAPI.run { api in
            let padding = String(repeating: "x", count: 10_000)
            let content = (0..<1300).map(String.init).joined(separator: padding)
            let root = try await api.add(
                ["a": content], options + "&chunker=size-262144&shard-size=5000000")
            // The first read bypasses the page cache, the second fills it, and the third uses it.
            for _ in 0..<3 {
                let client = Client(expecting: ByteBuffer(string: content)) {}
                try await api.respond(.get, "/ipfs/\(root)/a").body.write(client)
                #expect(client.expected.readableBytes == 0)
            }
        }
    }

    /// Each case has enough clients to exhaust the read budget.
    @Test(
        .timeLimit(.minutes(10)),
        arguments: [
            ("chunker=size-1048576&raw-leaves=true", "/a", 200),
            ("chunker=size-1048576&raw-leaves=false", "/a", 200),
            ("chunker=size-1048576&raw-leaves=true", "?format=tar", 200),
            ("chunker=size-240000&raw-leaves=true", "?format=car", 400),
        ])
    func stalledClientsNeitherBlockOthersNorLoseBytes(options: String, path: String, count: Int)
        async throws
    {
        try await InProcessAPI.run { api in
            let content = (0..<300_000).map(String.init).joined(separator: " ")
            let root = try await api.add(
                ["a": content, "0": String(content.suffix(900_000))],
                options + "&shard-size=2000000")
            let target = "/ipfs/" + root + path
            let expected = ByteBuffer(bytes: try await api.send(.get, target).body)
            #expect(expected.readableBytes >= content.utf8.count)

            let (stalls, didStall) = AsyncStream.makeStream(of: Void.self)
            let gates = (0..<count).map { _ in AsyncStream.makeStream(of: Void.self) }
            try await withThrowingTaskGroup(of: Int.self) { group in
                for gate in gates {
                    group.addTask {
                        let client = Client(expecting: expected) {
                            didStall.yield()
                            for await _ in gate.stream {}
                        }
                        try await api.respond(.get, target).body.write(client)
                        return client.expected.readableBytes
                    }
                }
                for await _ in stalls.prefix(count) {}
                let isIntact = try await ByteBuffer(bytes: api.send(.get, target).body) == expected
                #expect(isIntact)
                for gate in gates { gate.continuation.finish() }
                for try await missingByteCount in group { #expect(missingByteCount == 0) }
            }
        }
    }
}

import NIOCore
import S3Protocol
import S3Server
import Testing

struct MD5LanesTests {
    @Test(arguments: [1, 3, 20])
    func concurrentBodiesGetTheDigestsOfTheirOwnBytes(bodyCount: Int) async {
        let lanes = MD5Lanes(ringByteCount: 4096)
        await withDiscardingTaskGroup { group in
            for number in 0..<bodyCount {
                group.addTask { await Self.check(number, in: lanes) }
            }
        }
    }

    @Test func anAbandonedBodyDoesNotAffectAnother() async {
        let lanes = MD5Lanes(ringByteCount: 4096)
        await lanes.withBody { _ in
            await lanes.withBody { await lanes.append(ByteBuffer(string: "abandoned"), to: $0) }
            await Self.check(0, in: lanes)
        }
    }

    /// Some of the pieces are empty, and some are longer than the ring.
    private static func check(_ number: Int, in lanes: MD5Lanes) async {
        let expected = MD5()
        await lanes.withBody { body in
            for step in 0..<40 {
                let count = step * (997 + number) % 6000
                let bytes = (0..<count).map { UInt8(truncatingIfNeeded: $0 * 7 + step + number) }
                bytes.withUnsafeBytes(expected.update)
                await lanes.append(ByteBuffer(bytes: bytes), to: body)
                await Task.yield()
            }
            await lanes.finish(body)
            #expect(body.md5.digest == expected.digest)
        }
    }
}

import IngestAPI
import Testing

@testable import IngestClient

struct CoordinatorWaitTests {
    /// The second at which a client that checks every second continues elsewhere.
    private func handoverSecond(
        sealedBytes: UInt64, state: UploadStatus.State = .open, downFor: Int64 = 0,
        canContinue: Bool = true
    ) throws -> Int? {
        let (since, start) = (WallTime(seconds: 1000), ContinuousClock.now)
        var status = UploadStatus(id: "u", state: state, name: "", coordinator: "", opened: since)
        status.sealedBytes = sealedBytes
        status.waiting = .init(since: since, until: since, note: "")
        var wait = CoordinatorWait(patience: .seconds(600), canContinue: canContinue)
        for second in 0...600 {
            do {
                let error = try wait.check(
                    status, at: start + .seconds(second), wallSeconds: 1000 + downFor)
                #expect(error.isPassing)
            } catch is UploadStranded {
                return second
            }
        }
        return nil
    }

    @Test(arguments: [(0, 5), (20_000_000_000, 100), (100_000_000_000_000, 300)])
    func theWaitGrowsWithTheSourceThatWouldBeReadAgain(sealedBytes: Int, seconds: Int) throws {
        #expect(try handoverSecond(sealedBytes: UInt64(sealedBytes)) == seconds)
    }

    @Test func aRerunDoesNotWaitForACoordinatorThatIsLongGone() throws {
        #expect(try handoverSecond(sealedBytes: 1 << 40, downFor: 3600) == 0)
        #expect(try handoverSecond(sealedBytes: 1 << 40, state: .aborted) == 0)
    }

    @Test func aPipeOnlyWaits() throws {
        #expect(try handoverSecond(sealedBytes: 0, canContinue: false) == nil)
        #expect(throws: ClientError.self) {
            try handoverSecond(sealedBytes: 0, state: .aborted, canContinue: false)
        }
    }
}

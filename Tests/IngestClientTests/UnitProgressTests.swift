import FileImport
import Testing

@testable import IngestClient

struct UnitProgressTests {
    private let meter = ProgressMeter()
    private let inFlight = UnitsInFlight()

    private func takenUnit() -> UnitProgress {
        let unit = UnitProgress(limit: 1000, meter: meter)
        inFlight.add(unit)
        unit.noteTaken(upTo: .max)
        return unit
    }

    private func count(withBacklog byteCount: Int) async -> Int {
        await inFlight.sample { byteCount }
        return meter.byteCount
    }

    @Test func theMeterCountsOnlyWhatHasLeft() async {
        let first = takenUnit()
        #expect(await count(withBacklog: 1000) == 0)
        #expect(await count(withBacklog: 400) == 600)
        let second = takenUnit()
        #expect(await count(withBacklog: 1400) == 600)
        #expect(await count(withBacklog: 700) == 1300)
        first.noteAcknowledged()
        second.noteAcknowledged()
        #expect(await count(withBacklog: 0) == 2000)
    }

    @Test func aUnitThatIsSentAgainCountsOnce() async {
        let unit = takenUnit()
        #expect(await count(withBacklog: 200) == 800)
        unit.noteTaken(upTo: 1000)
        #expect(await count(withBacklog: 1000) == 800)
        unit.noteAcknowledged()
        #expect(meter.byteCount == 1000)
    }
}

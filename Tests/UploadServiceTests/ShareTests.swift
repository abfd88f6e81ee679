import AsyncSupport
import Testing

@testable import UploadService

struct ShareTests {
    private func takeAll(_ slots: UploadSlots, for owner: String?) -> [UploadSlot] {
        var taken: [UploadSlot] = []
        while let slot = try? slots.take(owner: owner) { taken.append(slot) }
        return taken
    }

    @Test(arguments: [
        (16, [12, 3, 1]), (2, [1, 1, 0]), (1, [1, 0, 0]), (10_000, [7500, 1875, 469]),
    ])
    func eachOwnerLeavesSlotsForTheNext(limit: Int, counts: [Int]) {
        let slots = UploadSlots(limit: limit)
        #expect(["a", "b", "c"].map { takeAll(slots, for: $0) }.map(\.count) == counts)
    }

    @Test func anAdminCanTakeAllSlots() {
        #expect(takeAll(UploadSlots(limit: 16), for: nil).count == 16)
    }

    @Test func aReleasedSlotReturnsToItsOwnersShare() throws {
        let slots = UploadSlots(limit: 16)
        var taken = takeAll(slots, for: "a")
        #expect(throws: UploadServiceError.slotShareExceeded(count: 12)) {
            try slots.take(owner: "a")
        }
        taken.removeLast(2)
        #expect(takeAll(slots, for: "a").count == 2)
        #expect(slots.takenCount == taken.count)
    }
}

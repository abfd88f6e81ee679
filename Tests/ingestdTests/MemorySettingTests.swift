import PosixIO
import Testing

@testable import ingestd

struct MemorySettingTests {
    private func budget(_ text: String?, limit: Int = 1 << 30) throws -> MemoryBudget {
        try SettingValues { _ in text }.memoryBudget(limitByteCount: limit)
    }

    @Test func anExplicitValueReplacesTheDefault() throws {
        #expect(try budget("1GiB").byteCount == 1 << 30)
        #expect(try budget(nil).byteCount == 256 << 20)
    }

    @Test(arguments: [(512, 16), (4096, 32), (1 << 20, 64)])
    func concurrentUploadsFollowTheMemoryLimit(mebibytes: Int, count: Int) throws {
        #expect(try SettingValues { _ in nil }.maxUploads(limitByteCount: mebibytes << 20) == count)
    }

    @Test func theDefaultIsValidUnderAnyLimit() throws {
        #expect(try budget(nil, limit: 64 << 20).byteCount == MemoryBudget.minimumByteCount)
    }

    @Test(arguments: [
        ("127MiB", "at least 128MiB"), ("0", "at least 128MiB"), ("2GiB", "at most 1024MiB"),
        ("much", "a size such as"),
    ])
    func anInvalidValueIsExplained(text: String, expected: String) {
        let error = #expect(throws: ConfigurationError.self) { try budget(text) }
        #expect(
            error?.description.contains("data.memory is '\(text)'; expected \(expected)") == true)
    }

    @Test func arenasFollowTheBudgetUnlessTheEnvironmentSetsThem() {
        func count(_ mebibytes: Int, _ processors: Int, _ environment: [String: String] = [:])
            -> Int?
        {
            ProcessTuning.arenaCount(
                for: MemoryBudget(byteCount: mebibytes << 20, processorCount: processors),
                environment: environment)
        }
        #expect([count(256, 2), count(4096, 32), count(512, 32), count(4096, 1)] == [2, 32, 4, 2])
        #expect(count(256, 2, ["MALLOC_ARENA_MAX": "1"]) == nil)
        #expect(count(256, 2, ["GLIBC_TUNABLES": "glibc.malloc.arena_max=8"]) == nil)
    }
}

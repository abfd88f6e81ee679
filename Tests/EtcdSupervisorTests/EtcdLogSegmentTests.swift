import PosixIO
import Testing

@testable import EtcdSupervisor
@testable import StorageTestSupport

/// The end-to-end checks of power cuts apply this to the files of a real etcd.
struct EtcdLogSegmentTests {
    private let fixture: StoreFixture
    private var checksum: UInt32 = 0

    init() throws { fixture = try StoreFixture() }

    private func path(_ number: Int) -> String { "\(fixture.directory)/\(number).wal" }

    /// Entries 1 to 3 of term 2, of which only the first is marked as committed.
    private mutating func laggingLog() -> [UInt8] {
        var bytes = EtcdLogSegment.record(.state, [2, 9, 1], continuing: &checksum)
        for index: UInt64 in 1...3 {
            bytes += EtcdLogSegment.record(.entry, [0, 2, index], continuing: &checksum)
        }
        return bytes
    }

    @Test func theChecksumIsCRC32C() {
        let start = EtcdLogSegment.crc(of: "1234".utf8, continuing: 0)
        #expect(EtcdLogSegment.crc(of: "56789".utf8, continuing: start) == 0xE306_9283)
    }

    @Test(arguments: [0, 1, 8, 11])
    mutating func completeEntriesAreCommittedAndATornOneIsDropped(writtenByteCount: Int) throws {
        var bytes = laggingLog()
        bytes += EtcdLogSegment.record(.entry, [0, 2, 4], continuing: &checksum)
            .prefix(writtenByteCount)
        if writtenByteCount <= 8 { bytes += [UInt8](repeating: 0, count: 2000) }
        try FileSystem.saveFile(path(0), bytes)
        try EtcdLogSegment.commitAllEntries(in: fixture.directory)
        let state = try #require(try EtcdLogSegment(path(0))?.state)
        #expect(state == (2, 9, 3))
    }

    @Test mutating func theLastEntryMayBeInThePreviousFile() throws {
        try FileSystem.saveFile(path(0), laggingLog())
        let start = EtcdLogSegment.record(.checksum, [], continuing: &checksum)
        let next = start + EtcdLogSegment.record(.state, [2, 9, 2], continuing: &checksum)
        try FileSystem.saveFile(path(1), next)
        try EtcdLogSegment.commitAllEntries(in: fixture.directory)
        #expect(try EtcdLogSegment(path(1))?.state?.commit == 3)
    }

    @Test mutating func aCorruptLogIsLeftUnchanged() throws {
        var bytes = laggingLog()
        let position = bytes.count + 11
        bytes += EtcdLogSegment.record(.entry, [0, 2, 4], continuing: &checksum)
        bytes[position] ^= 1
        try FileSystem.saveFile(path(0), bytes)
        try EtcdLogSegment.commitAllEntries(in: fixture.directory)
        #expect(try FileSystem.loadFile(path(0)) == bytes)
    }
}

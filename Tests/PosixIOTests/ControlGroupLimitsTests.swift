import Foundation
import Testing

@testable import PosixIO

struct ControlGroupLimitsTests {
    private static let unified = "30 23 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw\n"

    private func limits(
        groups: String, mounts: String, _ files: [String: String]
    ) throws -> ControlGroupLimits {
        let root = TemporaryDirectory()
        let process = ["proc/self/cgroup": groups, "proc/self/mountinfo": mounts]
        for (name, text) in Array(process) + Array(files) {
            try FileManager.default.createDirectory(
                atPath: FileSystem.directory(of: root.file(name)), withIntermediateDirectories: true
            )
            try text.write(toFile: root.file(name), atomically: false, encoding: .utf8)
        }
        return withExtendedLifetime(root) { ControlGroupLimits(root: root.path) }
    }

    @Test func theLowestLimitOfNestedGroupsApplies() throws {
        let found = try limits(
            groups: "0::/a/b:c/d\n", mounts: Self.unified,
            [
                "cg/a/memory.max": "4000\n", "cg/a/b:c/memory.high": "3000\n",
                "cg/a/b:c/d/memory.max": "max\n", "cg/other/memory.max": "10\n",
                "cg/a/cpu.max": "250000 100000\n", "cg/a/b:c/cpu.max": "max 100000\n",
                "cg/a/b:c/d/cpu.max": "800000 100000\n",
            ])
        #expect(found.memoryByteCount == 3000 && found.processorCount == 3)
    }

    @Test(arguments: ["0::/\n", "0::/../sibling\n"])
    func aNamespaceShowsItsLimitsAtTheMountPoint(groups: String) throws {
        let found = try limits(
            groups: groups, mounts: Self.unified,
            [
                "cg/memory.max": "4000\n", "cg/cpu.max": "50000 100000\n",
                "sibling/memory.max": "10\n",
            ])
        #expect(found.memoryByteCount == 4000 && found.processorCount == 1)
    }

    @Test func escapesInMountPathsAreDecoded() throws {
        let found = try limits(
            groups: "0::/a b/job\n",
            mounts: #"30 23 0:26 /a\040b /c\040g\134040 rw - cgroup2 cgroup2 rw"#,
            [#"c g\040/job/memory.max"#: "4000\n"])
        #expect(found.memoryByteCount == 4000)
    }

    @Test func version1ControllersMayBeMountedAtTheGroupOfAContainer() throws {
        let found = try limits(
            groups: "5:cpuset:/x\n4:memory:/docker/1/job\n3:cpu,cpuacct:/docker/1\n0::/\n",
            mounts: """
                40 36 0:36 /docker/1 /v1/memory rw - cgroup cgroup rw,memory
                41 36 0:37 /docker/1 /v1/cpu,cpuacct rw master:9 - cgroup cgroup rw,cpu,cpuacct
                42 36 0:38 / /v1/cpuset rw - cgroup cgroup rw,cpuset
                \(Self.unified)
                """,
            [
                "v1/memory/memory.limit_in_bytes": "4000\n",
                "v1/memory/job/memory.limit_in_bytes": "2000\n",
                "v1/cpu,cpuacct/cpu.cfs_quota_us": "200000\n",
                "v1/cpu,cpuacct/cpu.cfs_period_us": "50000\n",
            ])
        #expect(found.memoryByteCount == 2000 && found.processorCount == 4)
    }

    @Test(arguments: [
        [:],
        ["cg/memory.max": "max\n", "cg/cpu.max": "max 100000\n"],
        ["cg/memory.max": "much", "cg/cpu.max": "100000 0\n"],
        [
            "cg/memory.limit_in_bytes": "9223372036854771712\n", "cg/cpu.cfs_quota_us": "-1\n",
            "cg/cpu.cfs_period_us": "100000\n",
        ],
    ])
    func unlimitedMissingAndMalformedValuesAreNoLimit(files: [String: String]) throws {
        let found = try limits(groups: "junk\n0::/\n", mounts: "junk\n" + Self.unified, files)
        #expect(found.memoryByteCount == nil && found.processorCount == nil)
    }
}

import Testing

@testable import ClusterCore

struct StoragePoolTests {
    private static let mounts = """
        /dev/sda1 / btrfs rw 0 0
        tank/one /mnt/one zfs rw 0 0
        tank/two /mnt/disk\\040two zfs rw 0 0
        tank/hidden /mnt/one2 zfs rw 0 0
        other /mnt/one2 zfs rw 0 0
        /dev/sdb1 /mnt/plain ext4 rw 0 0
        """

    @Test(arguments: [
        ("/mnt/one/data", StoragePool.named("tank")), ("/mnt/disk two", .named("tank")),
        ("/mnt/one2", .named("other")), ("/srv/subvolume", .named("/dev/sda1")),
        ("/mnt/plain", .device(7)),
    ])
    func datasetsAndSubvolumesBelongToTheirPool(path: String, pool: StoragePool) {
        #expect(StoragePool(path: path, device: 7, mounts: Self.mounts) == pool)
    }

    @Test func aDiskWithItsOwnQuotaDoesNotDivideIt() {
        let fileSystems = SharedFileSystems()
        let projects: [String: UInt32?] = ["a": 1, "b": 2, "c": 2, "unlimited": nil]
        for (path, project) in projects {
            fileSystems.record(SpaceSource(pool: .device(7), quotaProject: project), at: path)
        }
        fileSystems.record(SpaceSource(pool: .device(8), quotaProject: 1), at: "elsewhere")
        let counts = ["a", "b", "c", "unlimited", "elsewhere"].map(fileSystems.holderCount)
        #expect(counts == [1, 2, 2, 4, 1])
    }
}

import Multiformats
import ShardPlanner

/// Identifies a dataset across renames and transfers.
package struct DatasetID: Hashable, Comparable, Sendable {
    package let rawValue: Int

    package init(rawValue: Int) { self.rawValue = rawValue }

    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

/// An owner's named sequence of versions (RFC 0024). The versions themselves are claims.
package struct Dataset: Equatable, Sendable {
    private static let gapLimit = 1_000

    package var id: DatasetID
    package var name: String
    package var owner: String?
    package var createdAt: LogTime
    package var policy = DatasetPolicy()
    /// The highest number that a version has had.
    package var lastNumber = 0
    /// Lower numbers that no version has had, ascending. A mirror can fill them in later.
    package var gaps: [ClosedRange<Int>] = []
    /// The dataset is deleted with its last restorable version.
    package var isRemoved = false
    /// A write to a draft has created the dataset, and it is deleted with its last draft.
    var isProvisional = false
    /// The required redundancy has risen, and some shards may not have reached it yet.
    var isRaised = false
    package var reversions = Reversions()
    package var changes = ChangeHistory()

    /// Whether deleting the dataset would forget version numbers, retention rules or `--lock-for`.
    package var hasHistory: Bool {
        lastNumber > 0 || !policy.retention.isEmpty || policy.lockDuration != nil
    }

    /// Records that a version has this number.
    ///
    /// - Returns: False if a version has had it before.
    mutating func use(number: Int) -> Bool {
        if number > lastNumber {
            if number > lastNumber + 1 { gaps.append((lastNumber + 1)...(number - 1)) }
            lastNumber = number
        } else if let index = gaps.firstIndex(where: { $0.contains(number) }) {
            let parts = [
                (gaps[index].lowerBound, number - 1), (number + 1, gaps[index].upperBound),
            ]
            gaps.replaceSubrange(index...index, with: parts.filter { $0 <= $1 }.map { $0...$1 })
        } else {
            return false
        }
        gaps = gaps.suffix(Self.gapLimit)
        return true
    }
}

/// What a new version inherits, and which versions are kept. `nil` stands for the daemon's default.
package struct DatasetPolicy: Equatable, Sendable {
    /// From cluster version 4 on, the first write sets it. See `PinsetState.redundancy(of:)`.
    package var redundancy: Redundancy?
    /// Empty allows all peers.
    package var allocations: [PeerID] = []
    /// 0 stands for a single shard of any size.
    package var shardLimitByteCount: Int?
    /// Without the owner entry.
    package var metadata = PinMetadata()
    package var retention = Retention()
    /// The milliseconds for which a pruned version can be restored. Needs cluster version 10.
    package var undoWindow: Int?
    /// The milliseconds without a write after which the draft of S3 is committed.
    package var autoCommitDelay: Int?
    /// `nil` is off, except that the first version gets the daemon's default. Needs cluster version 4.
    package var compresses: Bool?
    /// The milliseconds for which each new version is locked.
    package var lockDuration: Int?

    package init() {}

    package var undoDuration: Duration? { undoWindow.map { .milliseconds($0) } }

    /// The redundancy with the allocations; `nil` before the first write.
    var allocationPolicy: AllocationPolicy? {
        redundancy.map { AllocationPolicy.replicas(upTo: 1, on: []).with($0, on: allocations) }
    }
}

/// The parts of a policy that `dataset set` specifies.
package struct DatasetChange: Equatable, Sendable {
    /// Only the redundancy, the allocations and the metadata apply.
    package var pin = PinChange()
    /// See `DatasetPolicy`. Existing shards keep their size.
    package var shardLimitByteCount: Int?
    /// Replaces all rules.
    package var retention: Retention?
    /// See `DatasetPolicy`. 0 returns to the default. Removed versions keep their windows.
    package var undoWindow: Int?
    /// See `DatasetPolicy`. 0 turns it off.
    package var autoCommitDelay: Int?
    /// Compaction converts the existing shards. Needs cluster version 4.
    package var compresses: Bool?
    /// See `DatasetPolicy`. 0 turns it off. Existing locks stay.
    package var lockDuration: Int?
    /// The change is refused if it would lower a redundancy. Needs cluster version 10.
    package var keepsRedundancy = false

    package init() {}
}

/// The syntax of tags.
package enum VersionTag {
    package static let byteLimit = 64
    /// The most tags on one version.
    package static let countLimit = 100
    /// Selects the newest version.
    package static let latest = "latest"

    /// ASCII letters, digits, `.`, `_` and `-`, but not a number, `latest`, `.` or `..`.
    package static func isValid(_ tag: String) -> Bool {
        let isDigit = { (byte: UInt8) in (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) }
        let isAllowed = { (byte: UInt8) in
            isDigit(byte) || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
                || "._-".utf8.contains(byte)
        }
        return tag.utf8.count <= byteLimit && ![latest, ".", ".."].contains(tag)
            && tag.utf8.allSatisfy(isAllowed)
            && !tag.utf8.allSatisfy(isDigit)
    }
}

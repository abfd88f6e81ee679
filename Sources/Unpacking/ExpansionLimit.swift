import Importer

/// Bounds the bytes that compression and holes may produce from an archive, and the size of its tree.
package struct ExpansionLimit: Equatable, Sendable {
    package static let defaultRatio = 200
    static let treeAllowanceByteCount: UInt64 = 32 << 20

    /// Unpacked bytes per byte of the archive; 0 for no limit.
    package let ratio: Int
    /// Allowed in addition, so that small archives are never refused.
    package let allowanceByteCount: UInt64
    /// The tree takes scratch space, which no quota counts, so a request cannot raise its limit. Only a
    /// client turns it off.
    package var limitsTree = true

    package init(ratio: Int? = nil, allowanceByteCount: UInt64 = 1 << 30) {
        self.ratio = ratio ?? Self.defaultRatio
        self.allowanceByteCount = allowanceByteCount
    }

    func check(_ unpackedByteCount: UInt64, archiveByteCount: UInt64) throws(UnpackError) {
        guard ratio > 0, unpackedByteCount > allowanceByteCount,
            (unpackedByteCount - allowanceByteCount) / UInt64(ratio) > archiveByteCount
        else { return }
        throw .expansion(self, archiveByteCount: archiveByteCount)
    }

    func check(_ tree: TreeCost?, archiveByteCount: UInt64) throws(UnpackError) {
        guard limitsTree, let cost = tree?.byteCount, cost > Self.treeAllowanceByteCount,
            (cost - Self.treeAllowanceByteCount) / UInt64(Self.defaultRatio) > archiveByteCount
        else { return }
        throw .largeTree(archiveByteCount: archiveByteCount)
    }
}

/// The scratch space for the paths of an archive's members, and of the directories that they imply.
struct TreeCost: Equatable, Sendable, Codable {
    private static let entryByteCount = 64

    private(set) var byteCount: UInt64 = 0
    /// The directories on the way to the previous member are counted already.
    private var previous: [[UInt8]] = []

    mutating func add(_ path: ImportPath) {
        var (length, isShared) = (0, true)
        for (depth, name) in path.components.enumerated() {
            length += name.count + 1
            isShared =
                isShared && depth < min(previous.count, path.components.count - 1)
                && previous[depth] == name
            if !isShared { byteCount += UInt64(length + Self.entryByteCount) }
        }
        previous = path.components
    }
}

extension UInt64 {
    /// For sizes that an archive declares.
    func saturatingSum(_ other: UInt64) -> UInt64 { other > .max - self ? .max : self + other }
}

/// A number of objects and their size.
package struct ImportCount: Equatable, Sendable {
    package var objectCount = 0
    package var byteCount = 0

    package init(objectCount: Int = 0, byteCount: Int = 0) {
        self.objectCount = objectCount
        self.byteCount = byteCount
    }

    /// Saturates, because a source can declare any size.
    package static func += (sum: inout Self, other: Self) {
        sum.objectCount = Int(clamping: Int128(sum.objectCount) + Int128(other.objectCount))
        sum.byteCount = Int(clamping: Int128(sum.byteCount) + Int128(other.byteCount))
    }
}

/// The objects that an import has not stored, of which the first ones are named.
package struct ImportOmissions: Equatable, Sendable {
    package struct Item: Equatable, Sendable {
        package let path: String
        package let reason: String
    }

    package static let itemLimit = 100
    private static let textLimit = 500

    package internal(set) var count = 0
    package internal(set) var items: [Item] = []

    package init() {}

    package mutating func add(path: String, reason: String) {
        count += 1
        guard items.count < Self.itemLimit else { return }
        items.append(
            Item(
                path: String(decoding: path.utf8.suffix(Self.textLimit), as: UTF8.self),
                reason: String(decoding: reason.utf8.prefix(Self.textLimit), as: UTF8.self)))
    }

    static func += (sum: inout Self, other: Self) {
        sum.count = Int(clamping: Int128(sum.count) + Int128(other.count))
        sum.items += other.items.prefix(max(0, itemLimit - sum.items.count))
    }
}

/// The result of one task of an import, or the sum of several.
package struct ImportReport: Equatable, Sendable {
    /// Includes the `joinCount` last ones, which join parts. Only the listing sets these two.
    package var unitCount = 0
    package var joinCount = 0
    /// What must be fetched.
    package var planned = ImportCount()
    package var fetched = ImportCount()
    /// Objects that the newest version or the draft already has.
    package var unchangedCount = 0
    /// The version that the source was compared with.
    package var compared: ClaimID?
    package var removedCount = 0
    package var failed = ImportOmissions()
    /// Devices, sockets and FIFOs. They are no failure.
    package var skipped = ImportOmissions()
    /// Objects that were stored with a caveat. Needs cluster version 5.
    package var warned = ImportOmissions()

    package init() {}

    mutating func add(unit: ImportReport) {
        fetched += unit.fetched
        failed += unit.failed
        skipped += unit.skipped
        warned += unit.warned
    }
}

/// Paths with a time each, within a fixed size. A time covers everything below its path.
///
/// When the paths do not fit, the deepest are replaced by their parents. No time ever falls.
package struct DatedPaths: Equatable, Sendable {
    static let byteLimit = 4096
    private static let entryByteCount = 12
    private static let slash = UInt8(ascii: "/")

    /// By the names of a path, joined by slashes. The root is empty.
    private(set) var times: [[UInt8]: LogTime] = [:]

    package init() {}

    /// Ascending.
    package var paths: [[UInt8]] { times.keys.sorted { $0.lexicographicallyPrecedes($1) } }

    package var coversEverything: Bool { times[[]] != nil }

    package func time(at path: [UInt8]) -> LogTime? {
        guard !times.isEmpty else { return nil }
        let ends = [0] + path.indices.filter { path[$0] == Self.slash } + [path.count]
        return ends.compactMap { times[Array(path[..<$0])] }.max()
    }

    package mutating func insert(_ path: [UInt8], at time: LogTime) {
        raise(path, to: time)
        while times.keys.reduce(0, { $0 + $1.count + Self.entryByteCount }) > Self.byteLimit {
            let depth = times.keys.map(Self.depth).max()
            for path in paths where Self.depth(of: path) == depth {
                guard let time = times.removeValue(forKey: path) else { continue }
                raise(Array(path[..<(path.lastIndex(of: Self.slash) ?? 0)]), to: time)
            }
        }
    }

    private mutating func raise(_ path: [UInt8], to time: LogTime) {
        guard self.time(at: path).map({ $0 < time }) ?? true else { return }
        let prefix = path.isEmpty ? [] : path + [Self.slash]
        times = times.filter { $0.value > time || !$0.key.starts(with: prefix) }
        times[path] = time
    }

    private static func depth(of path: [UInt8]) -> Int {
        path.isEmpty ? 0 : path.count { $0 == slash } + 1
    }
}

/// When the keys of a dataset's bucket last returned to earlier content (RFC 0033). Needs cluster
/// version 6.
package struct Reversions: Equatable, Sendable {
    /// What makes a bucket show earlier content.
    package enum Cause: Equatable, Sendable {
        /// Of the draft of S3, whose last write has this sequence.
        case discard(sequence: Int)
        /// An existing version becomes the newest.
        case newest(from: ClaimID, to: ClaimID)
    }

    /// The paths that an event is going to change. Without it, the event changes every path.
    struct Announcement: Equatable, Sendable {
        var cause: Cause
        var paths: [[UInt8]]
    }

    /// No key's time is earlier than its time here.
    package internal(set) var floors = DatedPaths()
    var announcement: Announcement?
    /// The version that was the newest, while there is none.
    var lastShown: ClaimID?
}

import IngestAPI
import Multiformats

/// Relates the versions of a dataset at the destination to those at the source.
///
/// Neither side records that a version is a copy. A copy has the root and the time of its original,
/// and the same number unless the destination had used it.
struct MirrorComparison {
    /// Where a version at the destination came from.
    enum Origin {
        /// The source has it.
        case shared
        /// The source has removed it.
        case removedAtSource
        /// It was made at the destination.
        case own
    }

    let source: MirrorHistory
    let destination: MirrorHistory
    /// Live and removed versions by root.
    private let originals: [CID: [MirroredPin]]
    private let copies: [CID: [MirroredPin]]

    init(source: MirrorHistory, destination: MirrorHistory) {
        self.source = source
        self.destination = destination
        originals = Dictionary(grouping: source.live + source.removed, by: \.root.asV1)
        copies = Dictionary(grouping: destination.live + destination.removed, by: \.root.asV1)
    }

    /// Whether a version at the destination stands for one at the source.
    func isCopy(_ copy: MirroredPin, of pin: MirroredPin) -> Bool {
        guard copy.root.asV1 == pin.root.asV1 else { return false }
        guard let number = pin.version.number else { return true }
        let time = copy.version.createdAt
        if time == pin.version.createdAt { return true }
        // An earlier release, or a destination with a slower clock, has recorded another time.
        return number <= destination.lastNumber && copy.version.message == pin.version.message
            && originals[pin.root.asV1]?.contains { $0.version.createdAt == time } != true
    }

    func origin(of version: MirroredPin) -> Origin {
        let found = originals(of: version).map(\.number)
        if source.live.contains(where: { found.contains($0.number) && isCopy(version, of: $0) }) {
            return .shared
        }
        return !found.isEmpty || mayBeCopyOfDeletedVersion(version) ? .removedAtSource : .own
    }

    /// Whether the destination has the source's newest version, and has moved on from it.
    var isDestinationAhead: Bool {
        guard let theirs = source.live.last, let newest = destination.live.last,
            !isCopy(newest, of: theirs),
            copies(of: theirs).contains(where: { $0.number < newest.number })
        else { return false }
        switch origin(of: newest) {
        case .own: return true
        case .removedAtSource: return false
        case .shared:
            // The sides disagree about the order. If both yielded, concurrent runs would never settle.
            return theirs.number <= destination.lastNumber
                && theirs.version.createdAt ?? .zero < newest.version.createdAt ?? .zero
        }
    }

    private func copies(of pin: MirroredPin) -> [MirroredPin] {
        copies[pin.root.asV1]?.filter { isCopy($0, of: pin) } ?? []
    }

    /// A second version with the same root and another time is a rollback at the destination.
    private func originals(of version: MirroredPin) -> [MirroredPin] {
        originals[version.root.asV1]?.filter { pin in
            guard isCopy(version, of: pin) else { return false }
            return pin.version.createdAt == version.version.createdAt
                || copies(of: pin).allSatisfy { $0.number >= version.number }
        } ?? []
    }

    /// Whether the source has deleted a version with a number that the original would have had.
    private func mayBeCopyOfDeletedVersion(_ version: MirroredPin) -> Bool {
        let all = destination.live + destination.removed
        let common = (source.live + source.removed).sorted { $0.number > $1.number }.lazy
            .compactMap { pin in copies(of: pin).map(\.number).min().map { (pin.number, $0) } }
        guard let (original, copy) = common.first, copy < version.number else {
            // Without a common version, only an earlier conflict shows that the numbers differ.
            let isShifted = all.contains {
                $0.number < version.number && $0.tags.contains(where: ConflictTag.matches)
            }
            return source.hasDeletedVersion(
                from: isShifted ? 1 : version.number, through: version.number)
        }
        // Each later number at the destination stands for one at the source, except for repetitions.
        let repeated = all.filter {
            $0.number > copy && $0.number < version.number && !originals(of: $0).isEmpty
        }
        return source.hasDeletedVersion(
            from: original + version.number - copy - repeated.count, through: version.number)
    }
}

/// The tag that keeps a destination's own version from retention. It is never mirrored.
enum ConflictTag {
    private static let prefix = "mirror-conflict-"

    static func name(for version: MirroredPin) -> String { prefix + "\(version.number)" }

    static func matches(_ tag: String) -> Bool {
        tag.hasPrefix(prefix) && UInt(tag.dropFirst(prefix.count)) != nil
    }
}

import Pinset
import ShardPlanner

/// The disks and servers of a cluster, and what RFC 0054 promises for them. It shares no code with
/// the daemon's choice, and knows neither zones nor the failure domain `host`.
struct Layout: Equatable, CustomStringConvertible {
    /// A code, or replicas if one file suffices.
    struct Form: Equatable {
        let dataCount: Int
        let parityCount: Int

        init(_ dataCount: Int, _ parityCount: Int) {
            self.dataCount = dataCount
            self.parityCount = parityCount
        }

        init(_ redundancy: Redundancy) {
            self.init(redundancy.scheme?.dataCount ?? 1, redundancy.maximumFactor - 1)
        }

        var fileCount: Int { dataCount + parityCount }
        /// The disks that a write needs during an outage.
        var writableCount: Int { min(dataCount + 1, fileCount) }
    }

    private static let codes = [Form(2, 2), Form(4, 4), Form(4, 2), Form(8, 4)]

    /// By server, descending, without the disks and servers that are draining or small.
    let diskCounts: [Int]

    init(_ state: PinsetState) {
        let disks = state.holders.filter { !$0.isDraining }
        let servers = Dictionary(grouping: disks, by: \.owner).values.map {
            Self.withoutSmall($0.map(\.capacityByteCount))
        }
        let counted = Self.withoutSmall(servers.map { $0.reduce(0, +) })
        diskCounts = servers.filter { counted.contains($0.reduce(0, +)) }.map(\.count).sorted(by: >)
    }

    var diskCount: Int { diskCounts.reduce(0, +) }

    var description: String { "servers with \(diskCounts) disks" }

    /// What a new dataset gets.
    var choice: Form {
        guard diskCount > 1 else { return Form(1, 0) }
        let remainingCount = diskCount - (diskCounts.count > 1 ? diskCounts[0] : 1)
        let code = Self.codes.last { code in
            code.fileCount <= diskCount && code.writableCount <= remainingCount
                && (diskCounts.count == 1 || survivesServer(with: code))
        }
        return code ?? Form(1, 1)
    }

    func survivesDisk(with form: Form) -> Bool {
        form.parityCount > 0 && diskCount > form.dataCount
    }

    /// No server may have more files than the form can lose.
    func survivesServer(with form: Form) -> Bool {
        diskCounts.reduce(0) { $0 + min($1, form.parityCount) } >= form.fileCount
    }

    /// The form of older data once it has followed. It never gives up parity.
    func successor(of form: Form) -> Form {
        choice.parityCount >= form.parityCount ? choice : form
    }

    /// Drops those under a quarter of the next larger one, unless they are half of the total.
    private static func withoutSmall(_ capacities: [Int]) -> [Int] {
        let total = capacities.reduce(0, +)
        var kept: [Int] = []
        for capacity in capacities.sorted(by: >) {
            if let larger = kept.last, 4 * capacity < larger, 2 * kept.reduce(0, +) > total {
                break
            }
            kept.append(capacity)
        }
        return kept
    }
}

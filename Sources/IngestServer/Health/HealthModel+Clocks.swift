import IngestAPI
import Multiformats

extension HealthModel {
    /// Half the difference at which peers refuse a join, because it is measured from the median.
    private static let toleranceSeconds: Int64 = 30

    var clockIssues: [HealthIssue] {
        var offsets: [PeerID: Int64] = [observed.observer: 0]
        for case (let peer, .reachable(let milliseconds, _)) in observed.probes {
            offsets[peer] = milliseconds / 1000
        }
        // The median identifies the wrong clock even if it is the observer's own.
        let median = offsets.values.sorted()[(offsets.count - 1) / 2]
        var issues: [HealthIssue] = []
        for (peer, offset) in offsets.sorted(by: { $0.key < $1.key })
        where abs(offset - median) > Self.toleranceSeconds {
            let direction = offset > median ? "ahead of" : "behind"
            issues.append(
                HealthIssue(
                    code: .clockSkew,
                    message: "the clock of \(label(peer)) is \(Self.text(abs(offset - median))) "
                        + "\(direction) the other servers",
                    remedy: "synchronize all clocks, e.g. with `timedatectl set-ntp true`",
                    peers: [peer]))
        }
        let lead = observed.clusterTimeOffsetMilliseconds / 1000 - median
        if lead > 2 * Self.toleranceSeconds {
            issues.append(
                HealthIssue(
                    code: .clusterTimeAhead,
                    message: "cluster time is \(Self.text(lead)) ahead of the servers' clocks, so "
                        + "new timestamps and expiry times may be wrong",
                    remedy: "synchronize all clocks; if they are correct, cluster time is reset "
                        + "within an hour"
                ))
        }
        if let seconds = observed.clockJumpMilliseconds.map({ $0 / 1000 }) {
            issues.append(
                HealthIssue(
                    code: .clockJumped,
                    message: "the clock of \(label(observed.observer)) has jumped "
                        + "\(seconds > 0 ? "forward" : "back") by \(Self.text(abs(seconds)))",
                    remedy: "check it with `timedatectl`; if it is correct now, this clears within "
                        + "an hour", peers: [observed.observer]))
        }
        return issues
    }

    var clockNotes: [String] {
        var notes: [String] = []
        if observed.deletionLagMilliseconds > 0 {
            notes.append(
                "expired and removed pins are deleted up to "
                    + "\(Self.text(observed.deletionLagMilliseconds / 1000)) late, because "
                    + "\(label(observed.observer)) was stopped or its clock moved forward by that "
                    + "much; check the clock, which is trusted after 24 hours")
        }
        if observed.correctedDateCount > 0 {
            notes.append(
                "\(observed.correctedDateCount.counting("version")) had a date ahead of the clock, "
                    + "and retention does not rely on it; if the clock is behind, correcting it "
                    + "restores the original dates")
        }
        return notes
    }

    private static func text(_ seconds: Int64) -> String {
        let units: [(size: Int64, name: String)] = [
            (86_400, "day"), (3600, "hour"), (60, "minute"),
        ]
        let unit = units.first { seconds >= 2 * $0.size } ?? (size: 1, name: "second")
        return Int((seconds + unit.size / 2) / unit.size).counting(unit.name)
    }
}

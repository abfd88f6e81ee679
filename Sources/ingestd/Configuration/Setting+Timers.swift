import PeerRuntime

extension Setting {
    /// The `timers` section.
    static var timers: [Setting] { timerFields.map(\.setting) }

    fileprivate typealias TimerField = (setting: Setting, path: WritableKeyPath<Timers, Duration>)

    fileprivate static var timerFields: [TimerField] {
        [
            timer("liveness", \.liveness, "Interval between checks for servers that are down."),
            timer("connect", \.connect, "Timeout for connecting to a server, including TLS."),
            timer("repair", \.repair, "Interval between scans for under-replicated shards."),
            timer("repair-retry", \.repairRetry, "Delay before a failed repair is retried."),
            timer(
                "repair-takeover", \.repairTakeover,
                "Delay before another holder of a shard takes over a stalled repair."),
            timer(
                "housekeeping", \.housekeeping,
                "Interval between checks for expired pins and abandoned uploads."),
            timer(
                "settle", \.settle,
                "Time without a change of servers or disks before an automatic code is replaced."),
            timer("capacity", \.capacity, "Interval between measurements of free disk space."),
            timer("disk-probe", \.diskProbe, "Interval between test writes to each disk."),
            timer(
                "disk-timeout", \.diskTimeout,
                "Time without progress before a disk is taken offline."),
            timer("history", \.history, "Interval between checks for log snapshots and trimming."),
            timer(
                "voters", \.voters,
                "Interval between checks of etcd membership; ten times longer while nothing changes."
            ),
            timer(
                "learner-timeout", \.learnerTimeout,
                "Time for a new etcd member to catch up before it is removed and retried."),
        ]
    }

    private static func timer(
        _ name: String, _ path: WritableKeyPath<Timers, Duration>, _ help: String
    ) -> TimerField {
        let seconds = Timers()[keyPath: path].components.seconds
        return (Setting(name: "timers." + name, defaultValue: "\(seconds)s", help: help), path)
    }
}

extension SettingValues {
    func timers() throws -> Timers {
        var timers = Timers()
        for (setting, path) in Setting.timerFields {
            timers[keyPath: path] = try duration(setting, in: .milliseconds(50)...(.seconds(3600)))
        }
        return timers
    }
}

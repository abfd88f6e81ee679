import ClusterCore
import PeerRuntime

/// The settings that a new data directory takes from the cluster, or from the disks that it adopts.
extension ServerSettings {
    private static let inheritable = [Setting.copies, .erasure]

    init(_ values: SettingValues) {
        let changed = Setting.all.filter { values.text($0) != $0.defaultValue }
        let inherited = Self.inheritable.filter { values.text($0) != $0.defaultValue }
        self.init(
            inherited: Dictionary(
                uniqueKeysWithValues: inherited.map { ($0.name, values.text($0)) }),
            changed: changed.map(\.name))
    }

    /// Names the settings that the previous data directory had and these values lack.
    func printMissing(from values: SettingValues) {
        let missing = Setting.all.filter {
            changed.contains($0.name) && values.text($0) == $0.defaultValue
        }
        guard !missing.isEmpty else { return }
        print(
            "warning: this server had settings that you must set again, unless you pass them as flags: "
                + missing.map(\.name).joined(separator: ", "))
    }
}

extension ClusterInfo {
    /// The member's default redundancy, by setting name.
    var inheritedSettings: [String: String] {
        var settings: [String: String] = [:]
        settings[Setting.copies.name] = copies.flatMap { $0 > 1 ? "\($0)" : nil }
        settings[Setting.erasure.name] = erasure
        return settings
    }
}

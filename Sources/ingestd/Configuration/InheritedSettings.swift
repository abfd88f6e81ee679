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

    /// Gives a configuration from a backup the default redundancy that the server had last.
    func restoreRedundancy(in values: SettingValues) throws {
        let current = ServerSettings(values).inherited
        // A backup's protection stays if the disks name none, but its single replica does not.
        let isUnprotected = current == [Setting.copies.name: "1"]
        guard !inherited.isEmpty || isUnprotected, inherited != current else { return }
        let last =
            inherited.isEmpty ? [Setting.copies.name: Setting.copies.defaultValue] : inherited
        let text = last.sorted(by: <).map { "\($0): \($1)" }.joined(separator: ", ")
        guard let file = values.file(deciding: .erasure), values.file(deciding: .copies) != nil
        else {
            return print("warning: flags or variables override what this server had last: \(text)")
        }
        let obsolete = Self.inheritable.filter {
            current[$0.name] != nil && inherited[$0.name] == nil
        }
        try ConfigurationEdit(inherited, unsetting: obsolete, in: file).save()
        print("set \(text) in \(file): the disks have this newer default than the backup")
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
        settings[Setting.copies.name] = copies.flatMap {
            $0 > 1 || areCopiesChosen == true ? "\($0)" : nil
        }
        settings[Setting.erasure.name] = erasure
        return settings
    }
}

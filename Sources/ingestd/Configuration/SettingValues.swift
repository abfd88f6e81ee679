import Foundation
import IngestAPI
import Pinset
import PosixIO

/// Reads the text of settings as what they mean.
struct SettingValues {
    private let lookUp: (String) -> String?
    /// The configuration file, which need not exist.
    private let file: String?
    /// The names of the settings that a flag or the environment overrides.
    private let overridden: Set<String>
    /// `nil` unless the configuration file lacks the format mark.
    var upgrade: ConfigurationUpgrade?

    init(file: String? = nil, overridden: Set<String> = [], _ lookUp: @escaping (String) -> String?)
    {
        self.file = file
        self.overridden = overridden
        self.lookUp = lookUp
    }

    /// The configuration file, unless a flag or the environment overrides `setting`.
    func file(deciding setting: Setting) -> String? {
        overridden.contains(setting.name) ? nil : file
    }

    func text(_ setting: Setting) -> String {
        lookUp(setting.name) ?? setting.defaultValue
    }

    func flag(_ setting: Setting) throws -> Bool {
        guard let value = Bool(text(setting).lowercased()) else {
            throw ConfigurationError.value(setting, given: text(setting), allowed: "true or false")
        }
        return value
    }

    func integer(_ setting: Setting, in range: ClosedRange<Int>) throws -> Int {
        let given = text(setting)
        guard let number = Int(TextFile.trimmed(given)), range.contains(number) else {
            throw ConfigurationError.value(
                setting, given: given,
                allowed: "a whole number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    func maxVersion() throws -> Int {
        let given = TextFile.trimmed(text(.maxVersion))
        if given.isEmpty { return ClusterVersion.newest }
        guard let version = Int(given), ClusterVersion.served.contains(version) else {
            throw ConfigurationError.value(
                .maxVersion, given: given,
                allowed: "empty, or from \(ClusterVersion.served.lowerBound) to "
                    + "\(ClusterVersion.newest), because this release runs no other cluster version"
            )
        }
        return version
    }

    /// Bytes with an optional unit; `nil` for an empty value.
    func byteCount(_ setting: Setting) throws -> Int? {
        let given = text(setting)
        if given.isEmpty { return nil }
        guard let byteCount = ByteSize.parse(given) else {
            throw ConfigurationError.value(
                setting, given: given, allowed: "a size such as 1048576, 500G or 1.5 TB")
        }
        return byteCount
    }

    /// - Parameter limitByteCount: The memory that the process can have at most.
    func maxUploads(limitByteCount: Int = MemoryBudget.limitByteCount) throws -> Int {
        guard text(.maxUploads) == Setting.maxUploads.defaultValue else {
            return try integer(.maxUploads, in: 1...256)
        }
        return min(max(16, limitByteCount / (128 << 20)), 64)
    }

    /// - Parameter limitByteCount: The memory that the process can have at most.
    func memoryBudget(limitByteCount: Int = MemoryBudget.limitByteCount) throws -> MemoryBudget {
        guard let byteCount = try byteCount(.memory) else {
            return .automatic(limitByteCount: limitByteCount)
        }
        guard byteCount >= MemoryBudget.minimumByteCount else {
            throw ConfigurationError.value(
                .memory, given: text(.memory),
                allowed: "at least \(MemoryBudget.minimumByteCount >> 20)MiB")
        }
        guard byteCount <= limitByteCount else {
            throw ConfigurationError.value(
                .memory, given: text(.memory),
                allowed: "at most \(limitByteCount >> 20)MiB, the memory of this machine or the "
                    + "limit of this control group")
        }
        return MemoryBudget(byteCount: byteCount)
    }

    func duration(_ setting: Setting, in range: ClosedRange<Duration>) throws -> Duration {
        let given = text(setting)
        guard let duration = setting.parseDuration(given), range.contains(duration) else {
            let syntax =
                setting.isRetentionPeriod
                ? RetentionPeriod.syntax : "a duration such as 90s, 1h30m or 7d"
            let bounds = [range.lowerBound, range.upperBound].map(RetentionPeriod.text)
            throw ConfigurationError.value(
                setting, given: given, allowed: "\(syntax), from \(bounds[0]) to \(bounds[1])")
        }
        return duration
    }

    /// Names the durations without a unit that were probably not meant as seconds.
    var unitWarnings: [String] {
        Setting.all.compactMap { setting in
            guard UInt(setting.defaultValue) == nil, let number = UInt(text(setting)) else {
                return nil
            }
            let start = "\(setting.name) is \(number), without a unit, so"
            let advice = "write a unit, as in \(number)d or \(number)s"
            if setting.name == Setting.auditRetention.name {
                return "\(start) no audit entry is deleted; \(advice)"
            }
            guard let usual = GoDuration.parse(setting.defaultValue) else {
                let isDuration = setting.name == Setting.undoLimit.name
                return isDuration && number > 0 ? "\(start) it means seconds; \(advice)" : nil
            }
            return usual >= .seconds(300) && number <= usual.components.seconds / 10
                ? "\(start) it means seconds, and its default is \(setting.defaultValue); \(advice)"
                : nil
        }
    }

    /// A URL of HTTP; `nil` for an empty value.
    func webAddress(_ setting: Setting) throws -> String? {
        let given = text(setting)
        if given.isEmpty { return nil }
        guard let url = URL(string: given), ["http", "https"].contains(url.scheme),
            url.host?.isEmpty == false, url.port.map({ (1...65535).contains($0) }) ?? true
        else {
            throw ConfigurationError.value(
                setting, given: given, allowed: "a URL such as http://127.0.0.1:4318/v1/traces")
        }
        return given
    }

    func address(_ setting: Setting) throws -> (host: String, port: Int) {
        let given = TextFile.trimmed(text(setting))
        guard let colon = given.lastIndex(of: ":"),
            let port = UInt16(given[given.index(after: colon)...])
        else {
            throw ConfigurationError.value(
                setting, given: given, allowed: "an address with a port such as 127.0.0.1:9094")
        }
        let host = given[..<colon].filter { $0 != "[" && $0 != "]" }
        return (host.isEmpty ? "0.0.0.0" : host, Int(port))
    }
}

extension Setting {
    /// A number without a unit is in seconds.
    func parseDuration(_ given: String) -> Duration? {
        let text = UInt(given) == nil ? given : given + "s"
        return isRetentionPeriod ? RetentionPeriod.parse(text) : GoDuration.parse(text)
    }
}

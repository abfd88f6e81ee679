import Glibc
import Logging
import PosixIO

/// The pending rewrite of a configuration file that lacks the format mark.
///
/// The current defaults apply with or without it, so a daemon also starts if it cannot write the file.
struct ConfigurationUpgrade: Sendable {
    let path: String
    /// The settings that get their new default instead of the value in the file.
    let outdated: [Setting]

    /// For as long as the file is not rewritten.
    var warnings: [String] {
        changes.map {
            "\($0); delete the value from \(path), or to keep it, add the line "
                + "'\(ConfigurationText.mark)'"
        }
    }

    /// Rewrites the file, unless that would override its write protection or change its owner.
    func run(log: Logger) {
        do {
            if let backup = try rewrite() {
                log.notice(
                    "rewrote the configuration file with its defaults as comments",
                    metadata: ["path": "\(path)", "backup": "\(backup)"])
                for change in changes {
                    log.notice("\(change); to restore the value, uncomment it in \(path)")
                }
                return
            }
        } catch {
            log.notice("cannot rewrite the configuration file", metadata: ["error": "\(error)"])
        }
        for warning in warnings { log.warning("\(warning)") }
    }

    private var changes: [String] {
        outdated.map { setting in
            let previous = setting.previousDefault ?? setting.defaultValue
            return "\(setting.name) has its new default '\(setting.defaultValue)', because "
                + "'\(previous)' was the default up to release 0.9.0"
        }
    }

    /// - Returns: The path of the backup; `nil` if the file stays as it is.
    private func rewrite() throws -> String? {
        let target = FileSystem.resolved(path)
        guard let status = try FileSystem.loadStatus(target), status.kind == .file,
            status.permissions & S_IWUSR != 0, access(target, W_OK) == 0,
            access(FileSystem.directory(of: target), W_OK) == 0,
            try FileOwner(of: target).isAssignable
        else { return nil }
        let edit = try ConfigurationEdit([:], in: path)
        if edit.backupPath != nil { try edit.save() }
        return edit.backupPath
    }
}

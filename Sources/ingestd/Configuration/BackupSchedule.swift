/// Where scheduled backups go, how often, and how many are kept.
struct BackupSchedule: Sendable {
    let directory: String
    let interval: Duration
    let keptCount: Int
}

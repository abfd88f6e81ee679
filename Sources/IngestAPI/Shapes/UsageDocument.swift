/// The space that one owner uses, as `GET /usage` lists it. Replicas and parity are not counted.
package struct UsageDocument: Equatable, Sendable, Codable {
    package static let path = "/usage"

    package var owner: String
    package var name: String?
    /// Versions, pins, drafts and open uploads.
    package var usedBytes: Int
    /// What only removed, restorable versions and pins hold.
    package var removedBytes: Int
    package var quotaBytes: Int?

    private enum CodingKeys: String, CodingKey {
        case owner, name
        case usedBytes = "used_bytes"
        case removedBytes = "removed_bytes"
        case quotaBytes = "quota_bytes"
    }

    package init(owner: String, name: String?, usedBytes: Int, removedBytes: Int, quotaBytes: Int?)
    {
        self.owner = owner
        self.name = name
        self.usedBytes = usedBytes
        self.removedBytes = removedBytes
        self.quotaBytes = quotaBytes
    }
}

/// The client or background job that proposed a command (RFC 0036).
///
/// It is empty for the commands that a daemon proposes by itself, such as joining the cluster.
package struct AuditActor: Hashable, Sendable {
    /// The token's ID; `nil` without access control, and for most jobs.
    package var token: String?
    package var owner: String?
    package var ownerName: String?
    package var label: String?
    /// The IP address of the client's connection.
    package var address: String?
    /// The method and route pattern, or the name of the S3 operation.
    package var request: String?
    package var job: String?

    /// - Parameter token: The ID of the token that started the job. The state adds its owner.
    package init(job: String? = nil, token: String? = nil) {
        self.job = job
        self.token = token
    }

    package mutating func identify(as token: TokenRecord) {
        self.token = token.id
        owner = token.owner
        ownerName = token.name.isEmpty ? nil : token.name
        label = token.label.isEmpty ? nil : token.label
    }
}

extension Command {
    /// The command without its actors.
    package var unattributed: Command {
        if case .attributed(let command, _) = self { command } else { self }
    }

    /// False for the frequent commands on uploads and files, which never cause an audit entry.
    package var needsActor: Bool {
        switch self {
        case .setCapacity, .openUpload, .reserveShard, .extendReservation, .reallocateShard,
            .sealShard, .sealFragments, .reuseShards, .abortUpload, .renewUpload, .expireUpload,
            .forgetEndedUploads, .releaseReplacedLayouts, .confirmLayout, .releaseShards,
            .switchLayouts, .attachIndex, .discardIndex, .beginRepair, .finishRepair, .retireForms,
            .confirmDropped, .markDamaged, .markWhole, .dropDamaged, .dropSurplus,
            .disk(.markDamaged), .catalog(.mergeDraft), .catalog(.switchLayers),
            .catalog(.openAndReserve), .catalog(.confirmDrops), .attributed, .lease:
            false
        default: true
        }
    }
}

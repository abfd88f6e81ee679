import Multiformats
import ShardPlanner

/// Versions of the replicated state's formats and rules (RFC 0015).
package enum ClusterVersion {
    /// The version of an empty state, and of peers that advertise none.
    package static let first = 1
    /// The highest version that this program supports.
    package static let newest = 11
    /// The versions at which a daemon serves requests. On an older state, it only upgrades.
    package static let served = 9...newest
}

extension Command {
    /// The lowest cluster version whose peers can decode this command.
    package var requiredVersion: Int {
        switch self {
        case .activateVersion(let version, _): max(2, version)
        case .openUpload(_, let options) where options.needsVersion10: 10
        case .lease(.open(_, let options, _)) where options.needsVersion10: 10
        case .lease(.join(_, let options, _)) where options.needsVersion10: 10
        case .updatePin(_, let change, _) where change.isAutomatic: 10
        case .commitUpload(_, let commit) where commit.keyedUpload != nil: 10
        case .addToken(let token) where token.removesQuota: 10
        case .forgetPeer(_, _, acceptingWeaker: true), .disk(.remove(_, _, acceptingWeaker: true)):
            9
        case .addToken(let token) where !token.readDatasets.isEmpty: 9
        case .lease(.noteNodes): 9
        case .lease(.releaseShards): 8
        case .lease(.join(_, let options, _)): max(7, options.request?.requiredVersion ?? 7)
        case .lease(.open(_, let options, _)): max(6, options.request?.requiredVersion ?? 6)
        case .setRotation: 7
        case .lease: 6
        case .restoreDates, .disk, .setMaintenance, .expireMaintenance, .setDemoted: 4
        case .commitUpload(_, let commit) where commit.composition?.keepsNewBlocks == true: 9
        case .commitUpload(_, let commit) where commit.attributes != nil: 4
        case .addToken(let token) where token.scopes.contains(.import): 4
        case .attributed, .noteRecoveryFinish: 4
        case .addToken(let token) where !token.label.isEmpty: 4
        case .openUpload(_, let options) where options.compresses:
            max(4, options.request?.requiredVersion ?? 4)
        case .confirmLayout: 3
        case .catalog(let command): command.requiredVersion
        case .openUpload(_, let options) where options.request != nil || !options.sources.isEmpty:
            options.request?.requiredVersion ?? 3
        case .commitUpload(_, let commit) where commit.composition != nil: 3
        case .commitUploads(let all) where all.contains(where: { $0.commit.composition != nil }): 3
        case .addToken(let token) where token.isRestricted || token.scopes.contains(.manage): 3
        case .beginRepair(_, let request) where request.cause != nil: 3
        case .updatePin, .releaseReplacedLayouts, .resetTime: 2
        case .commitUpload(_, let commit)
        where commit.intent != nil || commit.liveByteCount != nil || commit.fileCount != nil: 2
        case .openUpload(_, let options)
        where options.purpose != .content || options.base != nil || options.policy.erasure != nil: 2
        case .sealFragments(_, _, let coded): coded.format.requiredVersion
        case .reuseShards, .releaseShards, .switchLayouts, .attachIndex,
            .discardIndex, .beginRepair, .finishRepair, .retireForms, .commitUploads:
            2
        default: ClusterVersion.first
        }
    }
}

extension FragmentFormat {
    /// The lowest cluster version whose peers can store and read such fragments.
    var requiredVersion: Int {
        switch self {
        case .sha256Cells: 2
        case .xxh3Cells: 11
        }
    }
}

extension UploadOptions {
    var needsVersion10: Bool {
        policy.redundancy.needsVersion10 || request?.deferred?.redundancy?.needsVersion10 == true
    }
}

extension PinsetState {
    package var isServed: Bool { ClusterVersion.served.contains(clusterVersion) }

    /// - Parameter members: The members whose support the proposer checked, ascending.
    mutating func activateVersion(_ version: Int, members: [PeerID]) throws(Refusal) -> Outcome {
        guard version > clusterVersion else { return .done }
        guard version <= ClusterVersion.newest else {
            throw .badArgument("cluster version \(version) is not supported")
        }
        guard members == self.members.map(\.peer) else {
            throw .badArgument("the membership changed before version \(version) was activated")
        }
        let previous = rules
        clusterVersion = version
        if !previous.hasClaims, rules.hasClaims { migrateToVersion3() }
        if !previous.hasPackedRows, rules.hasPackedRows {
            migrateDatasetsToVersion4()
            placedShards.renumberHolders()
            updateSharedShards()
        }
        updateSites()
        effects.changes.settings = true
        return .done
    }

    func checkVersion(of command: Command) throws(Refusal) {
        if case .activateVersion = command { return }
        guard command.requiredVersion <= clusterVersion else {
            throw .badArgument("the command requires cluster version \(command.requiredVersion)")
        }
    }
}

import IngestAPI
import PeerRuntime
import Pinset
import ShardPlanner

/// Content of a known size that is refused before its first byte.
package struct DoesNotFit: CodedError {
    package let description: String
    package var errorCode: ErrorCode { .noSpace }

    package init(byteCount: Int, _ capacity: CapacityDocument, cause: String) {
        let outage =
            capacity.omitsOfflineSpace == true
            ? " while a server or disk is down, so see ingest-cli health first" : ""
        let limit = capacity.limitMessage.map { ". \($0)" } ?? ""
        description =
            "about \(ByteCountText.text(min(byteCount, capacity.totalBytes))) of \(ByteCountText.text(byteCount)) fit "
            + "with \(capacity.redundancy.phrase)\(outage): \(cause)\(limit)"
    }
}

/// Compares an upload of a known size with what fits.
extension UploadMaker {
    /// A smaller upload learns the same from its first shard.
    private static let estimatedByteCount = 4 << 20

    /// - Throws: `DoesNotFit`, or the refusal for too few peers.
    package func checkRoom(for byteCount: Int, _ options: UploadOptions) async throws {
        guard byteCount > 0, !options.compresses else { return }
        do {
            try await peer.driver.read(.applied) { try $0.checkRoomForUpload(byteCount, options) }
        } catch let refusal as Refusal {
            throw try await explaining(
                CommandRefused(refusal: refusal), byteCount: byteCount, options)
        }
        try await checkProtection(of: byteCount, options)
    }

    /// Applies `cluster.refuse-weaker-placement` before the log does so for each shard.
    func checkProtection(of byteCount: Int, _ options: UploadOptions) async throws {
        guard refusesWeakerPlacement, !options.compresses, byteCount >= Self.estimatedByteCount
        else { return }
        let capacity = try await capacity(for: byteCount, options)
        guard capacity.refusedBytes != nil, byteCount > capacity.totalBytes else { return }
        throw DoesNotFit(byteCount: byteCount, capacity, cause: "\(Refusal.weakerPlacement)")
    }

    /// Adds what fits to a refusal for the size of an upload.
    func explaining(_ error: CommandRefused, byteCount: Int?, _ options: UploadOptions) async throws
        -> any Error
    {
        guard let byteCount, case .tooLittleRoom = error.refusal else { return error }
        return DoesNotFit(
            byteCount: byteCount, try await capacity(for: byteCount, options),
            cause: "\(error.refusal)")
    }

    /// For an upload that has just been opened and may not get the best protection.
    package func placementWarning(for id: UploadID, byteCount: Int?) async throws -> String? {
        guard let byteCount, byteCount >= Self.estimatedByteCount,
            let options = try await peer.driver.read(.applied, { $0.upload(id)?.options })
        else { return nil }
        return try await capacity(for: byteCount, options).warning(forByteCount: byteCount)
    }

    private func capacity(for byteCount: Int, _ options: UploadOptions) async throws
        -> CapacityDocument
    {
        let (outlook, refuses) = try await peer.driver.read(.applied) {
            (CapacityOutlook($0), $0.refusesWeakerPlacement(with: options))
        }
        var capacity = CapacityDocument(
            outlook, for: options.policy,
            shardByteCount: min(byteCount, options.shardLimitByteCount ?? .max),
            refusesWeaker: refuses)
        if !capacity.limitedBy.isEmpty, owners.hasAccessControl {
            let token = try await owners.token(for: options)
            if token?.mayListAllPins != true { capacity.limitedBy = [] }
        }
        return capacity
    }
}

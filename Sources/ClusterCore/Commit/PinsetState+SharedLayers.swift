import Pinset
import ShardPlanner

extension PinsetState {
    /// Whether a new version is a stack on the layers of its base, instead of a flat layout
    /// (RFC 0025).
    ///
    /// - Parameters:
    ///   - keptByteCount: The bytes of the base's blocks that the version links to, or an estimate.
    ///   - hasUnreachableBlocks: The version's CAR has blocks that its root does not reach.
    package func sharesLayers(
        of base: UploadID, with options: UploadOptions, keptByteCount: Int,
        hasUnreachableBlocks: Bool = false
    ) -> Bool {
        guard !hasUnreachableBlocks, mayShareLayers(of: base, with: options),
            let layout = savedPin(using: base)?.record.layouts.first(where: { $0.upload == base })
        else { return false }
        return keptByteCount >= ((layout.liveByteCount ?? layout.payloadByteCount) + 1) / 2
    }
}

import IngestAPI
import Pinset
import ShardPlanner

extension PinChange {
    /// - Parameter now: The time from which `expire-in` counts.
    package init(_ parameters: PinUpdateParameters, now: LogTime) throws {
        let (pin, unset) = (parameters.pin, parameters.unsetFields)
        let ownerKey = PinMetadata.ownerKey
        guard pin.metadata[ownerKey] == nil, !parameters.unsetMetadataKeys.contains(ownerKey) else {
            throw Problem(
                .badParameter, "metadata key '\(ownerKey)' is the pin's owner and cannot be changed"
            )
        }
        self.init()
        if !pin.name.isEmpty || unset.contains(.name) { name = pin.name }
        if !pin.origins.isEmpty || unset.contains(.origins) { origins = pin.origins }
        if !pin.userAllocations.isEmpty || unset.contains(.allocations) {
            allocations = pin.userAllocations
        }
        if pin.replication.minimum != 0 { replicationMin = pin.replication.minimum }
        if pin.replication.maximum != 0 { replicationMax = pin.replication.maximum }
        isAutomatic = pin.replication.isAutomatic
        if let code = pin.erasure {
            erasure = try ErasureScheme(dataCount: code.dataCount, parityCount: code.parityCount)
            minimumFragments = code.minimum
        }
        metadata = PinMetadata(pin.metadata)
        removedMetadataKeys = parameters.unsetMetadataKeys
        switch pin.expiry {
        case .at(let time): expiry = .at(LogTime(time))
        case .after(let duration):
            let end = now.millisecondsSinceEpoch + UInt64(duration / .milliseconds(1))
            expiry = .at(LogTime(millisecondsSinceEpoch: end))
        case nil: expiry = unset.contains(.expiry) ? .never : nil
        }
    }
}

extension PinParameters {
    /// Whether a pin is as it is asked for; what is not said is as it is.
    package func isMet(by pin: PinDocument) -> Bool {
        if let erasure, erasure.description != pin.erasure { return false }
        if replication.isAutomatic { return false }
        if replication != ReplicationFactors(), pin.erasure != nil { return false }
        return (name.isEmpty || name == pin.name)
            && [0, pin.replicationFactorMin].contains(replication.minimum)
            && [0, pin.replicationFactorMax].contains(replication.maximum)
            && (userAllocations.isEmpty
                || Set(userAllocations.map(\.description)) == Set(pin.userAllocations))
            && expiry == nil && metadata.allSatisfy { pin.metadata[$0] == $1 }
    }
}

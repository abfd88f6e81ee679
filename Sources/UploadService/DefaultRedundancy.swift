import IngestAPI
import ShardPlanner

extension AllocationPolicy {
    /// What the parameters of a pin ask for.
    ///
    /// - Parameter copyCount: Copies where they do not say; one factor alone is the other one, or one copy.
    init(_ pin: PinParameters, copyCount: Int) throws(AllocationPolicyError) {
        var (minimum, maximum) = (pin.replication.minimum, pin.replication.maximum)
        if minimum == 0, maximum == 0 { (minimum, maximum) = (copyCount, copyCount) }
        try self.init(
            replicationMin: minimum == 0 ? 1 : minimum,
            replicationMax: maximum == 0 ? max(1, minimum) : maximum,
            userAllocations: pin.userAllocations)
    }
}

import PosixIO

extension DaemonConfiguration {
    /// The budget for the current limit of open files.
    var descriptorBudget: DescriptorBudget {
        let optionalListeners = [
            cluster != nil, gateway != nil, s3.address != nil, compatibilityAddress != nil,
        ]
        return DescriptorBudget(
            listenerCount: 1 + optionalListeners.count { $0 }, diskCount: disks.paths.count)
    }
}

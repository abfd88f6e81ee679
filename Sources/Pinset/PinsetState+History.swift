/// Tells apart states and logs that share their beginning, as after a rollback of etcd.
extension PinsetState {
    /// The request that was applied at a log index; `nil` if there was none or it is forgotten.
    package func request(at index: LogIndex) -> RequestID? { requests.entry(at: index)?.requestID }

    /// Whether this state is known not to include the last command of an earlier state.
    package func hasDiverged(from earlier: PinsetState) -> Bool {
        let index = earlier.appliedIndex
        guard let last = earlier.request(at: index), index > requests.forgottenThrough else {
            return false
        }
        return request(at: index) != last
    }
}

import Multiformats
import Pinset
import Synchronization

/// The assessor of one request, across its reads of the state.
final class SharedAssessor: Sendable {
    /// A lock, because the reads run on the state's executor.
    private let assessor: Mutex<RootAssessor>

    init(offline: Set<PeerID>) { assessor = Mutex(RootAssessor(offline: offline)) }

    func use<Value: Sendable>(_ body: (inout RootAssessor) -> Value) -> Value {
        assessor.withLock { body(&$0) }
    }
}

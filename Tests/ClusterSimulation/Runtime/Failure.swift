import ClusterCore
import PeerRuntime
import Pinset

/// An error that a simulated process can handle.
enum Failure: Error {
    case refused(Refusal)
    case commit(CommitError)
    case timeout
    case disconnected
    case cancelled
    case disk
    case corrupt
    case rejected(String)
}

/// Unwinds the tasks of a killed process. Nothing may handle it.
struct ProcessExit: Error {}

/// Returns a `Failure` as a value, and lets `ProcessExit` pass.
@discardableResult
func attempt<Value>(_ body: () async throws -> Value) async throws -> Result<Value, Failure> {
    do {
        let value = try await body()
        return .success(value)
    } catch let failure as Failure {
        return .failure(failure)
    } catch let refusal as Refusal {
        return .failure(.refused(refusal))
    } catch let error as CommitError {
        return .failure(.commit(error))
    } catch let error as ShardIntakeError {
        return .failure(.rejected(error.description))
    }
}

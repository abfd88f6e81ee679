import PeerRuntime
import Pinset
import Synchronization

/// Holds a state machine so that it can be stepped in place during a read of the replicated state.
final class MachineCell<Machine: Sendable>: Sendable {
    /// Never contended. It lets a `@Sendable` closure mutate the machine without copying it.
    private let machine: Mutex<Machine>

    init(_ machine: Machine) {
        self.machine = Mutex(machine)
    }

    func read<Value: Sendable>(_ body: (Machine) -> Value) -> Value {
        machine.withLock { body($0) }
    }

    func step<Value: Sendable>(
        on driver: any ReplicatedState,
        _ body: @Sendable (inout Machine, PinsetState) throws -> Value
    ) async throws -> Value {
        try await driver.read(.committed) { state in
            try self.machine.withLock { try body(&$0, state) }
        }
    }
}

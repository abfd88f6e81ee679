import PeerRuntime
import Pinset

/// Adds this peer's setting `cluster.unique-names` to what it proposes. The state then enforces it,
/// so that only one of two concurrent requests gets a name.
package struct NameRule: Sendable {
    package let requiresUniqueNames: Bool

    package init(requiresUniqueNames: Bool) { self.requiresUniqueNames = requiresUniqueNames }

    /// Performs a command that may create, rename, transfer or restore a dataset.
    package func perform(_ command: Command, with driver: any ReplicatedState) async throws {
        var proposed = command
        if requiresUniqueNames, case .catalog(let change) = command, change.canGiveName {
            proposed = .catalog(.keepingNamesUnique(change))
        }
        try await driver.perform(proposed)
    }
}

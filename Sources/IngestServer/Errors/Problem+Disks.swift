import Multiformats
import PeerRuntime
import Pinset

extension Problem {
    /// Refusals and transfer errors know a holder only by its ID, and call it a server. This names
    /// the disks among them.
    func namingDisks(in driver: any ReplicatedState) async -> Problem {
        guard message.contains("server "),
            // Without the state, the message keeps the IDs.
            let disks = try? await driver.read(.applied, { $0.holders.filter { !$0.isMember } })
        else { return self }
        var named = self
        for disk in disks {
            named.message.replace("server \(disk.peer)", with: "disk \(disk.name)")
        }
        return named
    }
}

import Multiformats

/// Settings that concern the whole cluster, but that each peer reads from its own configuration.
extension HealthModel {
    /// A peer that does not report a setting, as during an upgrade, is not compared.
    var settingNotes: [String] {
        var peers: [String: [String: [PeerID]]] = [:]
        for (peer, disk) in disks {
            for (name, value) in disk.sharedSettings ?? [:] {
                peers[name, default: [:]][value, default: []].append(peer)
            }
        }
        return peers.filter { $0.value.count > 1 }.sorted { $0.key < $1.key }.map { name, byValue in
            let values = byValue.sorted { $0.key < $1.key }.map { value, peers in
                "\(value.isEmpty ? "empty" : value) on \(labels(peers))"
            }
            return
                "\(name) differs between servers (\(values.joined(separator: "; "))); set the same "
                + "value on every server, and restart those that you change"
        }
    }
}

import CShims
import Glibc
import Multiformats
import Pinset
import PosixIO
import Recovery
import ShardStorage

/// Time and memory of rebuilding the state of `Scale` from the surveys of its servers, with one
/// disk lost. Reading the disks is not included.
enum Recovery {
    /// - Parameter directory: Receives the surveys temporarily.
    static func run(shardCount: Int, directory: String) throws {
        let paths = try saveSurveys(shardCount: shardCount, in: directory)
        defer { for path in paths { unlink(path) } }
        cshims_trim_malloc()
        let before = ProcessFigures.residentByteCount
        var (loading, building) = (Samples(), Samples())
        let surveys = try loading.time { try paths.map(ServerSurvey.init(path:)) }
        let rebuild = try building.time { try StateRebuild(surveys, at: .zero) }
        let memory = withExtendedLifetime(surveys) {
            ProcessFigures.residentByteCount - before
        }
        precondition(
            rebuild.state.codedShardCount == shardCount && rebuild.missing.isEmpty
                && rebuild.unseen.count == 1,
            "the state lacks shards")
        printRow("Shards", "Loading the surveys", "Rebuilding", "Memory")
        printRow("--:", "--:", "--:", "--:")
        printRow(
            "\(shardCount)", text(loading.median), text(building.median), "\(memory >> 20) MiB")
    }

    private static func saveSurveys(shardCount: Int, in directory: String) throws -> [String] {
        let state = try Scale.makeState(shardCount: shardCount).state
        var files: [PeerID: [FoundFile]] = [:]
        for shard in state.shards(limit: .max) where shard.fragmentOf == nil {
            for file in state.files(of: shard) {
                for copy in file.copies {
                    files[copy.peer, default: []].append(
                        FoundFile(
                            file.description.cid, generation: copy.generation,
                            position: file.fragmentOf))
                }
            }
        }
        let records = try state.savedPins.flatMap(\.record.uploads).compactMap {
            try RootRecordFile($0, in: state, on: state.members[0].peer)
        }
        let facts =
            state.catalogFacts(above: 0, limit: .max) + [
                ClusterFact(state).fact(at: state.appliedIndex)
            ]
        return try state.members.enumerated().map { number, server in
            let disks = state.holders(of: server.peer).dropFirst(number == 0 ? 1 : 0)
            var survey = ServerSurvey(
                cluster: "benchmark", membership: membership(of: server, Array(disks)))
            for disk in disks { survey.files[disk.peer] = files[disk.peer] }
            for record in records { survey.add(record) }
            survey.facts = FactTable(facts)
            let path = "\(directory)/survey-\(getpid())-\(number)"
            try FileSystem.saveFile(path, try survey.encoded())
            return path
        }
    }

    private static func membership(of server: PeerRecord, _ disks: [PeerRecord]) -> [Command] {
        let join = PeerJoin(
            peer: server.peer, name: server.name, host: server.host, storageID: server.storageID,
            capacityByteCount: 0)
        let attachments = disks.map {
            DiskJoin(
                disk: $0.peer, owner: server.peer, storageID: $0.storageID, path: $0.name, epoch: 1,
                capacityByteCount: $0.capacityByteCount)
        }
        return [
            .joinPeer(join),
            .disk(.configure(server.peer, storesShards: false, failureDomain: .disk)),
        ]
            + attachments.map { .disk(.attach($0)) }
    }
}

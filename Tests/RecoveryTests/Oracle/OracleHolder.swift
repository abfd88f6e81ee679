import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// What a disk or the data directory holds, in memory.
struct OracleHolder {
    let id: PeerID
    let storageID: StorageID
    var records: [UploadID: RootRecordFile] = [:]
    /// The folder `unknown/roots`.
    var kept: [RootRecordFile] = []
    var facts = FactTable()
    /// The generation of each shard file, in `shards/` or in `unknown/`.
    var files: [CID: Int] = [:]
    /// The file `facts/epoch`.
    var epoch = 0
    var isOnline = true
    /// The cluster in its label. That is the fingerprint of the first secret.
    let cluster = OracleCluster.firstSecret
    /// `ServerSettings.secrets` as of the last time that it was opened.
    var secrets: [String]?

    init(number: Int) throws {
        id = try PeerID(publicKey: [UInt8](repeating: UInt8(number), count: 32))
        storageID = StorageID(high: 1, low: UInt64(number))
    }

    /// The folder keeps the newest copy from each epoch.
    mutating func keep(_ file: RootRecordFile) {
        let known = kept.firstIndex {
            $0.upload == file.upload && $0.sequence.epoch == file.sequence.epoch
        }
        guard let known else { return kept.append(file) }
        if kept[known].sequence < file.sequence { kept[known] = file }
    }

    /// Makes the records equal to those of the data directory, as `RootMirrors` does.
    ///
    /// - Parameter isFirstPass: The daemon has not put these records here.
    mutating func mirror(_ current: [UploadID: RootRecordFile], isFirstPass: Bool) {
        for (id, file) in isFirstPass ? records.sorted(by: { $0.key < $1.key }) : []
        where current[id].map({ $0.sequence < file.sequence }) ?? true {
            keep(file)
        }
        records = current
    }
}

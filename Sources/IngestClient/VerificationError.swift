import Multiformats

/// What came from the service is not what its CID or our own computation says.
package enum VerificationError: Error, CustomStringConvertible {
    case wrongBytes(CID)
    /// The service has received a block that differs from the one that the client has hashed.
    case corruptedInTransit
    case differentRoot(ours: CID, service: String)
    case differentEntry(ours: CID, service: String)
    case incomplete(root: CID, reason: String)
    case badEntryName(directory: CID, name: [UInt8])

    package var description: String {
        switch self {
        case .wrongBytes(let cid):
            "the data received for block \(cid) does not match its CID; run ingest-cli verify to "
                + "check for other corrupt blocks"
        case .corruptedInTransit:
            "a block was corrupted on its way to the service, so nothing was committed; check the "
                + "network and any proxy, and upload again"
        case .differentRoot(let ours, let service):
            "the service stored root \(service), but the local root is \(ours): the data was "
                + "corrupted in transit; run ingest-cli pin rm \(service) and upload again"
        case .differentEntry(let ours, let service):
            "the service stored \(service), but the source has the CID \(ours): the data was "
                + "corrupted in transit; put it again to replace it"
        case .incomplete(let root, let reason):
            "\(root) is incomplete: \(reason); run ingest-cli verify \(root)"
        case .badEntryName(let directory, let name):
            "directory \(directory) has an entry named “\(String(decoding: name, as: UTF8.self))”, "
                + "which would escape the destination; the directory was not saved"
        }
    }
}

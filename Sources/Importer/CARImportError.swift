import Multiformats

/// Why a CAR cannot be imported.
package enum CARImportError: Error, CustomStringConvertible {
    case noRoots
    /// Nothing links to `cid` but the list of roots.
    case missingRoot(CID)
    case missingBlock(CID, linkedFrom: CID, others: Int)
    case malformedBlock(DAGReadError)
    case identityMismatch(CID)
    case codecWithUnknownLinks(CID)
    case scratch(any Error)

    package var description: String {
        switch self {
        case .noRoots: "the CAR header lists no root; export it again with a root CID"
        case .missingRoot(let cid):
            "the CAR has no block for its root \(cid); export it again with all blocks"
        case .missingBlock(let cid, let parent, let others):
            "the CAR has no block for \(cid), which \(parent) links to"
                + (others > 0 ? " (\(others) more are missing)" : "")
                + "; export it again with all blocks"
        case .malformedBlock(let error): error.description
        case .identityMismatch(let cid):
            "the CAR section for identity CID \(cid) does not match the data inlined in the CID"
        case .codecWithUnknownLinks(let cid):
            "cannot verify that the CAR is complete: block \(cid) has unsupported codec "
                + "\(cid.codec); supported codecs are dag-pb, dag-cbor, dag-json, raw, cbor, json "
                + "and libp2p-key"
        case .scratch(let error): "scratch file error: \(error)"
        }
    }
}

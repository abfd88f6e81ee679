import IngestAPI
import IngestClient
import Multiformats
import ShardPlanner

/// The findings for one root. In text output, paths are printed as they are found.
struct VerifyReport {
    let root: String
    private let isJSON: Bool
    var blocks = 0
    var bytes = 0
    /// Damaged and missing blocks. Unavailable ones can be most of a dataset and are only counted.
    private(set) var faults: [CID: BlockFault] = [:]
    private(set) var unavailableCount = 0
    /// The service's explanation for the first unavailable block.
    private(set) var outage: String?
    private var paths: [UnreadablePath] = []

    init(root: String, isJSON: Bool) {
        self.root = root
        self.isJSON = isJSON
    }

    var isIntact: Bool { faults.isEmpty && unavailableCount == 0 }

    func cids(_ fault: BlockFault) -> [String] {
        faults.filter { $0.value == fault }.map { $0.key.description }.sorted()
    }

    /// - Throws: `error` if it does not concern the block.
    @discardableResult
    mutating func record(_ error: any Error, for cid: CID) throws -> BlockFault {
        guard let fault = BlockFault(error) else { throw error }
        if fault == .unavailable {
            unavailableCount += 1
            outage = outage ?? "\(error)"
        } else {
            faults[cid] = fault
        }
        return fault
    }

    mutating func addFaults(of other: VerifyReport) {
        faults.merge(other.faults) { first, _ in first }
    }

    mutating func record(_ entry: UnreadablePath) throws {
        guard entry != paths.last else { return }
        if isJSON { return paths.append(entry) }
        paths = [entry]
        // Standard output lists data loss only, not outages.
        if entry.reason == .unavailable { return Console.notify("unavailable: \(entry.path)") }
        try Console.shared.printLine("affected \(entry.path)")
    }

    func print(isPartialCheck: Bool) throws {
        struct Document: Encodable {
            var root: String
            var ok: Bool
            var blocks, bytes: Int
            var damaged, missing: [String]
            var unavailable: Int?
            var paths: [UnreadablePath]?
        }
        if isJSON {
            let document = Document(
                root: root, ok: isIntact, blocks: blocks, bytes: bytes, damaged: cids(.damaged),
                missing: cids(.missing), unavailable: isIntact ? nil : unavailableCount,
                paths: isIntact ? nil : paths)
            return try Console.shared.printLine(JSONBody.encode(document))
        }
        guard isIntact || !faults.isEmpty else { return }
        for cid in cids(.damaged) { try Console.shared.printLine("damaged \(cid)") }
        for cid in cids(.missing) { try Console.shared.printLine("missing \(cid)") }
        let success = isPartialCheck ? "intact (partial check)" : "complete"
        let size =
            Console.shared.outputIsTerminal ? ByteCountText.text(bytes) : "\(bytes) bytes"
        try Console.shared.printLine(
            "\(root) \(isIntact ? success : "NOT complete"): \(blocks) blocks, \(size) verified")
    }
}

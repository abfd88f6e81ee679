import IngestAPI
import Multiformats

/// A root in the listing of either side of a mirror.
struct MirroredPin {
    let root: CID
    let name: String
    let owner: String?
    var totals = AddParameters().totals
}

extension ServiceClient {
    /// The versions of a name, oldest first; without a name, all pins in any order.
    func mirroredPins(named name: String?, owner: String?) async throws -> [MirroredPin] {
        do {
            return try await datasets(named: name, owner: owner).reversed().map { dataset in
                var pin = MirroredPin(
                    root: try CID(dataset.root), name: dataset.name, owner: dataset.owner)
                pin.totals.contentByteCount = Int(exactly: dataset.logicalBytes)
                pin.totals.fileCount = dataset.files.flatMap { Int(exactly: $0) }
                return pin
            }
        } catch let error as ClientError where error.errorCode == .pathUnknown {
            return try await pinsByCreation().filter {
                (name == nil || $0.name == name) && (owner == nil || $0.owner ?? "none" == owner)
            }
        }
    }

    /// For older daemons, which neither filter nor order their pins.
    private func pinsByCreation() async throws -> [MirroredPin] {
        var all: [GlobalPinInfo] = []
        var next: String?
        repeat {
            let page = try await pins(named: nil, owner: nil, after: next)
            all += page.values
            next = page.next
        } while next != nil
        return try all.sorted { $0.created < $1.created }.map {
            MirroredPin(root: try CID($0.cid), name: $0.name, owner: $0.metadata["token"])
        }
    }

    /// `nil` unless `root` is pinned.
    func rootPin(_ root: CID) async throws -> PinDocument? {
        do {
            let pin = try await allocation(root.description, owner: nil)
            return pin.type == .meta ? pin : nil
        } catch let error as ClientError where error.errorCode == .pinNotFound {
            return nil
        }
    }
}

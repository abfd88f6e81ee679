import IngestAPI
import IngestClient
import Multiformats

extension StatusCommand {
    /// Prints one path per line as the daemon finds it. The summary goes to stderr.
    func listUnavailableFiles(of argument: RawArgument, from client: ServiceClient) async throws {
        var failed: [String] = []
        for name in without { failed += try await Self.ids(named: name, client) }
        var count = 0
        func show(_ file: UnavailableFile) throws {
            count += 1
            let line = (file.path.isEmpty ? "." : file.path) + (file.type == "directory" ? "/" : "")
            try Console.shared.printLine(service.isJSON ? JSONBody.encode(file) : Array(line.utf8))
        }
        let forEachFile: (_ onlyLost: Bool, (UnavailableFile) throws -> Void) async throws -> Void
        if let draft {
            let dataset = DatasetAddress(argument.description, owner: rootOptions.owner)
            forEachFile = {
                try await client.forEachUnavailableFile(
                    inDraft: draft, of: dataset, without: failed, onlyLost: $0, $1)
            }
        } else {
            let path = try await ContentPath(argument) {
                let found = try await client.resolvePath($0, owner: rootOptions.owner)
                DraftNotice.show(found.drafts, of: found.name, advice: "check them with --draft")
                return found
            }
            forEachFile = {
                try await client.forEachUnavailableFile(
                    in: path.root, path: path.names, without: failed, onlyLost: $0, $1)
            }
        }
        try await forEachFile(lost, show)
        let subject = draft.map { "draft \($0) of \(argument)" } ?? "\(argument)"
        if lost {
            guard count > 0 else {
                Console.shared.printError("no file of \(subject) is lost")
                try await forEachFile(false) { _ in count += 1 }
                guard count > 0 else { return }
                return Console.shared.warn(
                    "\(count.counting("path")) cannot be read until failed disks or servers return; "
                        + "list them with --files")
            }
            throw CommandOutcome(.partial, "\(subject) has lost \(count.counting("path"))")
        }
        let condition = without.isEmpty ? "" : " without \(without.joined(separator: ", "))"
        guard count == 0 else {
            throw CommandOutcome(
                .partial, "\(count.counting("path")) of \(subject) cannot be read\(condition)")
        }
        Console.shared.printError("every file of \(subject) can be read\(condition)")
    }

    /// The ID of a peer or a disk, or the IDs of the peers on a host or in a zone.
    private static func ids(named name: String, _ client: ServiceClient) async throws -> [String] {
        if (try? PeerID(name)) != nil { return [name] }
        let peers = try await client.peers()
        if let peer = try peers.only(matching: name) { return [peer.id] }
        let onHost = peers.filter { $0.storage?.host == name }
        if !onHost.isEmpty { return onHost.map(\.id) }
        do {
            if peers.haveDisks, let disk = try await client.disks().only(matching: name) {
                return [disk.id]
            }
        } catch let error as ClientError where error.errorCode == .forbidden {
            // A restricted token cannot list the disks, but the daemon resolves their names.
            return [name]
        }
        let inZone = peers.filter { $0.storage?.zone == name }
        if !inZone.isEmpty { return inZone.map(\.id) }
        throw CommandOutcome(
            .local,
            "no server, zone or disk matches '\(name)'; "
                + (peers.haveDisks ? "ingest-cli disks" : "ingest-cli peers") + " lists them")
    }
}

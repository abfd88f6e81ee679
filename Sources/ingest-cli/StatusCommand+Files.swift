import IngestAPI
import IngestClient

extension StatusCommand {
    /// Prints one path per line as the daemon finds it. The summary goes to stderr.
    func listUnavailableFiles(of argument: RawArgument, from client: ServiceClient) async throws {
        var failed: [String] = []
        for peer in without { failed.append(try await client.peerID(peer)) }
        var count = 0
        func show(_ file: UnavailableFile) throws {
            count += 1
            let line = (file.path.isEmpty ? "." : file.path) + (file.type == "directory" ? "/" : "")
            try Console.shared.printLine(service.isJSON ? JSONBody.encode(file) : Array(line.utf8))
        }
        if let draft {
            let dataset = DatasetAddress(argument.description, owner: rootOptions.owner)
            try await client.forEachUnavailableFile(
                inDraft: draft, of: dataset, without: failed, show)
        } else {
            let path = try await ContentPath(argument) {
                let found = try await client.resolvePath($0, owner: rootOptions.owner)
                DraftNotice.show(found.drafts, of: found.name, advice: "check them with --draft")
                return found
            }
            try await client.forEachUnavailableFile(
                in: path.root, path: path.names, without: failed, show)
        }
        let subject = draft.map { "draft \($0) of \(argument)" } ?? "\(argument)"
        let condition = without.isEmpty ? "" : " without \(without.joined(separator: ", "))"
        guard count == 0 else {
            throw CommandOutcome(
                .partial, "\(count.counting("path")) of \(subject) cannot be read\(condition)")
        }
        Console.shared.printError("every file of \(subject) can be read\(condition)")
    }
}

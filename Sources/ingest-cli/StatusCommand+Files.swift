import IngestAPI
import IngestClient

extension StatusCommand {
    /// Prints one path per line as the daemon finds it. The summary goes to stderr.
    func listUnavailableFiles(of argument: RawArgument, from client: ServiceClient) async throws {
        let path = try await ContentPath(argument, owner: rootOptions.owner, client)
        var failed: [String] = []
        for peer in without { failed.append(try await client.peerID(peer)) }
        var count = 0
        try await client.forEachUnavailableFile(in: path.root, path: path.names, without: failed) {
            file in
            count += 1
            let line = (file.path.isEmpty ? "." : file.path) + (file.type == "directory" ? "/" : "")
            try Console.shared.printLine(service.isJSON ? JSONBody.encode(file) : Array(line.utf8))
        }
        let condition = without.isEmpty ? "" : " without \(without.joined(separator: ", "))"
        guard count == 0 else {
            throw CommandOutcome(
                .partial, "\(count.counting("path")) of \(argument) cannot be read\(condition)")
        }
        Console.shared.printError("every file of \(argument) can be read\(condition)")
    }
}

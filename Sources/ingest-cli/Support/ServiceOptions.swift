import ArgumentParser
import FileImport
import Glibc
import IngestAPI
import IngestClient
import PosixIO

/// The form of what a command prints on standard output.
enum OutputEncoding: String, ExpressibleByArgument, CaseIterable {
    case text, json
}

/// Options of every command.
struct ServiceOptions: ParsableArguments {
    @Option(
        help:
            "Service URL, or the URLs of several servers separated by commas. Default: INGEST_API, or http://127.0.0.1:9094."
    )
    var api: String?

    @Option(help: "File with the bearer token. Default: INGEST_TOKEN_FILE.", completion: .file())
    var tokenFile: RawArgument?

    @Option(
        help: "PEM file with the certificates to trust. Default: INGEST_CA_FILE, or the system's.",
        completion: .file())
    var caFile: RawArgument?

    @Flag(
        name: .customLong("insecure-http"),
        help: "Send the token over http:// beyond loopback. Default: INGEST_INSECURE_HTTP.")
    var insecureHTTP = false

    @Option(help: "Idle timeout for requests, e.g. 90s or 10m.")
    var timeout = "5m"

    @Option(help: "Output format.")
    var enc = OutputEncoding.text

    var isJSON: Bool { enc == .json }

    /// Prints what was done: a JSON object, or a sentence.
    func report(_ document: some Encodable, as text: String) throws {
        try Console.shared.printLine(isJSON ? JSONBody.encode(document) : Array(text.utf8))
    }

    /// Makes a client for the length of `body`.
    func withClient<Result>(
        _ body: (ServiceClient) async throws -> Result
    ) async throws -> Result {
        try await ServiceClient.withClient(try configurations(), body)
    }

    /// Like `withClient`, for a command about one peer. If there was a choice, it names that peer.
    func withOnePeer<Result>(
        _ body: (ServiceClient) async throws -> Result
    ) async throws -> Result {
        try await withClient { client in
            guard client.hasSeveralAddresses else { return try await body(client) }
            await client.stayWithOnePeer()
            // A token that may not read the name can still have the scope of the command.
            let name = (try? await client.identity()).map { peerText($0.id, $0.peername) + " at " }
            let noun = Console.shared.errorIsTerminal ? "server" : "peer"
            Console.notify("using \(noun) \(name ?? "at ")\(client.address)")
            return try await body(client)
        }
    }

    /// One for each address.
    func configurations() throws -> [ServiceConfiguration] {
        try configurations(
            addresses: api ?? environment("INGEST_API") ?? "http://127.0.0.1:9094",
            tokenFile: tokenFile ?? Self.path(inVariable: "INGEST_TOKEN_FILE"), caFile: nil)
    }

    /// - Parameter caFile: Overrides `--ca-file`.
    func configurations(addresses: String, tokenFile: RawArgument?, caFile: RawArgument?) throws
        -> [ServiceConfiguration]
    {
        if addresses.hasSuffix("/ui") || addresses.hasSuffix("/ui/") {
            Console.shared.warnOnce(
                "the service's address ends in /ui, which is the web UI; omit that part")
        }
        let all = try ServiceConfiguration.all(in: addresses)
        // Either file can be a pipe, so each is read once.
        let caPath = caFile ?? self.caFile ?? Self.path(inVariable: "INGEST_CA_FILE")
        let certificates = try caPath.map {
            (path: $0.description, text: try TypedFile($0).pemText())
        }
        let token = try tokenFile.map { try TypedFile($0).token() }
        let idleTimeout = try FlagValue.duration(timeout, flag: "--timeout", allowsZero: false)
        let allowsInsecureHTTP = try insecureHTTP || Self.flag(inVariable: "INGEST_INSECURE_HTTP")
        return try all.map { plain in
            var configuration = plain
            configuration.proxy = try ForwardProxy.selected(for: plain, environment: environment)
            (configuration.caFile, configuration.token) = (certificates, token)
            configuration.idleTimeout = idleTimeout
            configuration.allowsInsecureHTTP = allowsInsecureHTTP
            configuration.reloadCAFile = {
                // The error of the connection is reported instead.
                guard let caPath, (try? FileSystem.loadStatus(caPath.description))?.kind == .file
                else { return nil }
                return try? TypedFile(caPath).pemText()
            }
            return configuration
        }
    }

    private static func flag(inVariable name: String) throws -> Bool {
        switch environment(name)?.lowercased() {
        case "true", "1": true
        case "false", "0", "", nil: false
        default: throw CommandOutcome(.local, "\(name) must be true or false")
        }
    }

    private static func path(inVariable name: String) -> RawArgument? {
        guard let value = getenv(name), value.pointee != 0 else { return nil }
        return RawArgument(cString: value)
    }
}

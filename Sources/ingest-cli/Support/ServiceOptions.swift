import ArgumentParser
import FileImport
import Glibc
import IngestAPI
import IngestClient

/// The form of what a command prints on standard output.
enum OutputEncoding: String, ExpressibleByArgument, CaseIterable {
    case text, json
}

/// Options of every command.
struct ServiceOptions: ParsableArguments {
    @Option(
        help:
            "Service URL, with an optional path prefix. Default: INGEST_API, or http://127.0.0.1:9094."
    )
    var api: String?

    @Option(help: "File with the bearer token. Default: INGEST_TOKEN_FILE.", completion: .file())
    var tokenFile: RawArgument?

    @Option(
        help: "PEM file with the certificates to trust. Default: INGEST_CA_FILE, or the system's.",
        completion: .file())
    var caFile: RawArgument?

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
        try await ServiceClient.withClient(try configuration(), body)
    }

    private func configuration() throws -> ServiceConfiguration {
        try configuration(
            address: api ?? environment("INGEST_API") ?? "http://127.0.0.1:9094",
            tokenFile: tokenFile ?? Self.path(inVariable: "INGEST_TOKEN_FILE"), caFile: nil)
    }

    /// - Parameter caFile: Overrides `--ca-file`.
    func configuration(address: String, tokenFile: RawArgument?, caFile: RawArgument?) throws
        -> ServiceConfiguration
    {
        var configuration = try ServiceConfiguration(address: address)
        configuration.proxy = try ForwardProxy.selected(
            for: configuration, environment: environment)
        if let path = caFile ?? self.caFile ?? Self.path(inVariable: "INGEST_CA_FILE") {
            configuration.caFile = (path.description, try TypedFile(path).trimmedText())
        }
        if let path = tokenFile {
            configuration.token = try TypedFile(path).token()
        }
        configuration.idleTimeout = try FlagValue.duration(
            timeout, flag: "--timeout", allowsZero: false)
        return configuration
    }

    private static func path(inVariable name: String) -> RawArgument? {
        guard let value = getenv(name), value.pointee != 0 else { return nil }
        return RawArgument(cString: value)
    }
}

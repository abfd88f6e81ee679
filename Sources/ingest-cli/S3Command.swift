import ArgumentParser
import Glibc
import IngestAPI
import IngestClient
import PosixIO
import S3Protocol

struct S3Command: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "s3", abstract: "Print credentials and expiring links for the S3 listener.",
        discussion: """
            Examples:
              eval "$(ingest-cli s3 credentials)"
              ingest-cli s3 presign photos/2025/cat.jpg --expire-in 1d
            """,
        subcommands: [Credentials.self, Presign.self])

    struct Credentials: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Print the endpoint and your token's key pair as shell commands.",
            discussion:
                "The key pair has the token's rights, and is valid for as long as the token.")

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try PrivateAccess.restrictStandardOutput()
            let found = try await service.withClient { try await $0.s3Credentials() }
            if service.isJSON { return try Console.shared.printLine(JSONBody.encode(found)) }
            for (name, value) in [
                ("ENDPOINT_URL", found.endpoint), ("DEFAULT_REGION", found.region),
                ("REGION", found.region), ("ACCESS_KEY_ID", found.accessKey),
                ("SECRET_ACCESS_KEY", found.secretKey),
            ] {
                // The output is meant for `eval`, and the values come from the network.
                let quoted = value.unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }
                try Console.shared.printLine("export AWS_\(name)='\(quoted.joined())'")
            }
        }
    }

    struct Presign: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Print a link that downloads or uploads one object without credentials.",
            discussion: "The link stops working when it expires, or when your token does.")

        @Argument(help: ArgumentHelp("The object, optionally with s3://.", valueName: "bucket/key"))
        var object: String

        @Option(help: "Lifetime of the link, at most 7d.")
        var expireIn = "1h"

        @Flag(help: "Allow an upload with PUT instead of a download.")
        var put = false

        @OptionGroup(title: "Service options") var service: ServiceOptions

        private var path: [UInt8] {
            Array(object.utf8.dropFirst(object.hasPrefix("s3://") ? 5 : 0))
        }

        func validate() throws {
            if path.prefix(while: { $0 != ObjectKey.slash }).contains(UInt8(ascii: "@")) {
                throw ValidationError("the bucket of the version NAME@VERSION is NAME--VERSION")
            }
        }

        func run() async throws {
            let seconds = try FlagValue.duration(expireIn, flag: "--expire-in").components.seconds
            guard (1...S3Limits.presignedSeconds).contains(seconds) else {
                throw ValidationError("--expire-in must be between 1s and 7d")
            }
            guard let slash = path.firstIndex(of: ObjectKey.slash), slash > 0,
                slash < path.count - 1
            else { throw ValidationError("name the object as BUCKET/KEY") }
            let found = try await service.withClient { try await $0.s3Credentials() }
            let target = try Signer.presignedTarget(
                method: put ? "PUT" : "GET",
                host: String(found.endpoint.split(separator: "/").last ?? ""),
                path: [ObjectKey.slash] + path,
                keys: KeyPair(accessKey: found.accessKey, secret: found.secretKey),
                region: found.region, time: WallTime(seconds: Int64(time(nil))),
                validSeconds: seconds)
            try service.report(["url": found.endpoint + target], as: found.endpoint + target)
        }
    }
}

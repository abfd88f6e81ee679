import ArgumentParser
import Foundation

/// Where a daemon keeps everything.
struct DataOption: ParsableArguments {
    @Option(name: .customLong("data"), help: "The data directory.")
    var directory: String = ProcessInfo.processInfo.environment["INGESTD_DATA"] ?? "./ingestd-data"

    var configurationFile: String { directory + "/ingestd.yaml" }
    var stateFile: String { DataOption.stateFile(in: directory) }

    static func stateFile(in directory: String) -> String { directory + "/" + stateFileName }

    static let stateFileName = "state.sqlite"
}

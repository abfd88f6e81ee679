import ArgumentParser
import Foundation
import Multiformats
import Recovery
import ShardStorage

/// Where a daemon keeps everything.
struct DataOption: ParsableArguments {
    @Option(name: .customLong("data"), help: "The data directory.")
    var directory: String = ProcessInfo.processInfo.environment["INGESTD_DATA"] ?? "./ingestd-data"

    var configurationFile: String { directory + "/ingestd.yaml" }
    var stateFile: String { DataOption.stateFile(in: directory) }

    static func stateFile(in directory: String) -> String { directory + "/" + stateFileName }

    static let stateFileName = StateFiles.name

    /// Fences a daemon whose directory another one has taken over.
    func checkIsNoDisk() throws {
        if let label = try DiskLabel.load(from: directory) {
            throw DirectoryIsDisk(path: directory, owner: label.owner)
        }
    }
}

struct DirectoryIsDisk: Error, CustomStringConvertible {
    let path: String
    let owner: PeerID

    var description: String {
        "\(path) is a disk of server \(owner), so no daemon can use it as its data directory; if "
            + "this daemon was merged into that server, disable its service"
    }
}

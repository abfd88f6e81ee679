import Foundation
import IPFSServer
import IngestAPI
import ShardPlanner
import UploadService

extension FuzzTarget {
    /// The input is the file of a fetch job.
    static func fetchJob(_ bytes: [UInt8]) {
        let id = UploadID(high: 1, low: 2)
        guard let job = try? FetchJob(id: id, decoding: bytes) else { return }
        let again = try? FetchJob(id: id, decoding: job.encoded())
        precondition(again == job, "\(job) changes in a round trip")
    }

    /// The input is both an entry of `api.cors-origins` and one of `pin.sources`.
    static func settingURL(_ bytes: [UInt8]) {
        let text = String(decoding: bytes, as: UTF8.self)
        if let origin = WebOrigin.normalize(text) {
            precondition(WebOrigin.normalize(origin) == origin, "\(origin) is not normalized")
        }
        guard let source = GatewaySource(text) else { return }
        precondition(source.authorization?.utf8.allSatisfy { (0x20..<0x7F).contains($0) } ?? true)
        guard let given = URLComponents(string: text.trimmingCharacters(in: .whitespaces)),
            let request = URLComponents(string: source.url + "/ipfs/bafkqaaa")
        else { preconditionFailure("\(source.url) is not a URL") }
        precondition(request.user == nil && request.password == nil, "\(source.url) has a secret")
        precondition(
            request.host?.lowercased() == given.host?.lowercased() && request.port == given.port,
            "\(source.url) is another server")
        var prefix = given.percentEncodedPath.utf8.split(separator: UInt8(ascii: "/")).map(
            Array.init)
        if prefix.last == Array("ipfs".utf8) { prefix.removeLast() }
        let path = request.percentEncodedPath.utf8.split(separator: UInt8(ascii: "/"))
        precondition(path.dropLast(2).map(Array.init) == prefix, "\(source.url) has another path")
    }
}

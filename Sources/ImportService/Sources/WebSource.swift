import AsyncHTTPClient
import Foundation
import IngestAPI
import Multiformats
import NIOHTTP1
import S3Protocol

/// Reads the URLs of a list.
struct WebSource: SourceReader {
    private static let redirectLimit = 10
    private static let concurrency = 32
    /// Leaves room for the validator in a row of the plan.
    private static let targetByteLimit = 384
    /// No header value has it.
    private static let separator: Character = "\n"
    /// The query items with which S3, CloudFront and Google Cloud Storage sign a URL.
    private static let signaturePrefixes = [
        "X-Amz-", "X-Goog-", "AWSAccessKeyId=", "Expires=", "Key-Pair-Id=", "Policy=", "Signature=",
    ]

    let client: SourceClient
    let permission: SourcePermission
    /// Passes each entry of the list to its argument.
    let entries: @Sendable ((SourceObject) async throws -> Void) async throws -> Void

    func list(_ emit: (ListedItem) throws -> Void) async throws {
        try await withThrowingTaskGroup(of: SourceObject.self) { group in
            var (pending, count) = (group, 0)
            try await entries { entry in
                count += 1
                if count > Self.concurrency, let object = try await pending.next() {
                    try emit(.object(object))
                }
                pending.addTask { try await examine(entry) }
            }
            for try await object in pending { try emit(.object(object)) }
        }
    }

    func open(_ object: SourceObject, range: Range<Int>?, version: String?) async throws
        -> OpenedObject
    {
        let fields = version?.split(separator: Self.separator).map(String.init) ?? []
        let headers = SourceClient.headers(range: range, version: fields.first)
        var (response, found) = try await send(.GET, object, headers: headers)
        if found != version, let target = fields.dropFirst().first, target.hasPrefix("http") {
            // The redirect may rotate among mirrors, so the earlier target may still have the file.
            do {
                (response, found) = try await send(.GET, object, at: target, headers: headers)
            } catch is SourceFault {
                throw SourceFault.changed
            }
        }
        var opened = try response.opened()
        opened.version = found
        return opened
    }

    private func examine(_ entry: SourceObject) async throws -> SourceObject {
        var (object, retries) = (entry, client.retries)
        while true {
            do {
                let (response, version) = try await send(.HEAD, entry, headers: [:])
                (object.byteCount, object.version) = (response.contentByteCount, version)
                object.acceptsRanges = response.headers.first(name: "Accept-Ranges") == "bytes"
                return object
            } catch let fault as SourceFault {
                // Signed URLs and some servers refuse HEAD. The GET reports any real failure.
                guard case .throttled = fault.kind, (try? await retries.wait(after: fault)) != nil
                else { return object }
            }
        }
    }

    /// The URL without its signature, or a digest if that is long. An unknown kind of signature only
    /// causes another fetch.
    private static func identity(ofTarget url: SourceURL) -> String {
        let query = url.withQuery.utf8.dropFirst(url.description.utf8.count + 1)
        let items = String(decoding: query, as: UTF8.self).split(separator: "&").filter { item in
            !signaturePrefixes.contains { item.hasPrefix($0) }
        }
        let text = items.isEmpty ? "\(url)" : "\(url)?" + items.joined(separator: "&")
        return text.utf8.count <= targetByteLimit
            ? text : Hexadecimal.text(Digest.Function.sha256.hash(text.utf8))
    }

    /// - Returns: A validator is unique only for one resource, so the version includes the target
    ///   of a redirect.
    private func send(
        _ method: HTTPMethod, _ object: SourceObject, at earlierTarget: String? = nil,
        headers: HTTPHeaders
    ) async throws -> (HTTPClientResponse, version: String?) {
        var url = try SourceURL(object.url ?? "")
        if let earlierTarget { url = try url.following(earlierTarget) }
        for count in (earlierTarget == nil ? 0 : 1)...Self.redirectLimit {
            do throws(ImportFailure) {
                try permission.check(url)
            } catch {
                throw SourceFault(.permanent, (count > 0 ? "after a redirect, " : "") + "\(error)")
            }
            var headers = headers
            if let credentials = url.credentials {
                let pair = credentials + (credentials.contains(UInt8(ascii: ":")) ? [] : [58])
                headers.add(
                    name: "Authorization", value: "Basic " + Data(pair).base64EncodedString())
            }
            let response = try await client.send(method, url.withQuery, headers: headers)
            if [200, 206].contains(response.status.code) {
                let target = count == 0 ? "" : "\(Self.separator)\(Self.identity(ofTarget: url))"
                return (response, response.version.map { $0 + target })
            }
            guard [301, 302, 303, 307, 308].contains(response.status.code),
                let location = response.headers.first(name: "Location")
            else { throw response.fault() }
            do throws(SourceURL.Invalid) {
                url = try url.following(location)
            } catch {
                throw SourceFault(.permanent, "it redirects to an invalid URL: \(error.reason)")
            }
        }
        throw SourceFault(.permanent, "it redirects more than \(Self.redirectLimit) times")
    }
}

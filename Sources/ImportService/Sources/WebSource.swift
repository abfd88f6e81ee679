import Foundation
import IngestAPI
import Multiformats
import NIOCore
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
    /// HEAD is optional, so it gets less time than a GET.
    private static let headTimeout = TimeAmount.seconds(8)

    let client: SourceClient
    let permission: SourcePermission
    /// Passes each entry of the list to its argument.
    let entries: @Sendable ((SourceObject) async throws -> Void) async throws -> Void

    private struct Examined: Sendable {
        let number: Int
        let object: SourceObject
        var outage: SourceFault?
    }

    private struct Found {
        let response: SourceResponse
        /// `nil` without a redirect.
        let target: SourceURL?

        /// A validator is unique only for one resource, so the version includes the target.
        func version(isFormer: Bool = false) -> String? {
            guard let version = response.content.version, let target else {
                return response.content.version
            }
            let text = target.identity(isFormer: isFormer)
            return "\(version)\(separator)"
                + (text.utf8.count <= targetByteLimit
                    ? text : Hexadecimal.text(Digest.Function.sha256.hash(text.utf8)))
        }

        func opened(isRange: Bool) throws -> OpenedObject {
            var opened = try response.opened(isRange: isRange)
            (opened.content.version, opened.content.coding) = (version(), response.coding)
            opened.content.location = target
            return opened
        }
    }

    func list(_ emit: (ListedItem) throws -> Void) async throws {
        var unreachable: Set<Int> = []
        func take(_ examined: Examined) async throws {
            try emit(.object(examined.object))
            guard let outage = examined.outage else { return }
            unreachable.insert(examined.number)
            // Failures end late and together, so their order in the list decides.
            let run = [-1, 1].reduce(1) { count, step in
                count
                    + (1...SourceFault.outageLimit).prefix {
                        unreachable.contains(examined.number + $0 * step)
                    }.count
            }
            guard run >= SourceFault.outageLimit else { return }
            guard outage.kind == .temporary, !outage.isTimeout else { throw outage }
            do {
                _ = try await client.retries.run {
                    try await open(examined.object, range: 0..<1, of: nil)
                }
            } catch let fault as SourceFault where !fault.isOutage {
                // The server is back, and the download reports what it says.
            }
            unreachable = []
        }
        try await withThrowingTaskGroup(of: Examined.self) { group in
            var (pending, count) = (group, 0)
            try await entries { entry in
                count += 1
                if count > Self.concurrency, let examined = try await pending.next() {
                    try await take(examined)
                }
                pending.addTask { [count] in try await examine(entry, number: count) }
            }
            for try await examined in pending { try await take(examined) }
        }
    }

    func open(_ object: SourceObject, range: Range<Int>?, of known: ObjectContent?) async throws
        -> OpenedObject
    {
        let fields = known?.version?.split(separator: Self.separator).map(String.init) ?? []
        let headers = SourceClient.headers(range: range, version: fields.first)
        // A redirect may rotate among mirrors or signatures, so its earlier target is asked too.
        let listed = fields.dropFirst().first.flatMap { $0.hasPrefix("http") ? $0 : nil }
        let earlier = try known?.location ?? listed.map(SourceURL(object.url ?? "").following)
        do {
            let found = try await send(.GET, object, headers: headers)
            if earlier == nil || found.version() == known?.version {
                return try found.opened(isRange: range != nil)
            }
        } catch let fault as SourceFault {

            guard fault.kind == .changed, earlier != nil else { throw fault }
        }
        do {
            return try await send(.GET, object, at: earlier, headers: headers).opened(isRange: true)
        } catch let fault as SourceFault where !fault.isCrowded {
            throw SourceFault.changed
        }
    }

    /// Signed URLs and some servers refuse HEAD, so one byte is requested instead. The download reports
    /// the failure of a single object.
    private func examine(_ entry: SourceObject, number: Int) async throws -> Examined {
        var outage: SourceFault?
        for method in [HTTPMethod.HEAD, .GET] {
            do {
                let object = try await client.retries.whileThrottled {
                    try await examine(entry, method)
                }
                return Examined(number: number, object: object)
            } catch let fault as SourceFault {
                outage = fault.isOutage ? fault : nil
                if case .throttled = fault.kind { break }
            }
        }
        return Examined(number: number, object: entry, outage: outage)
    }

    private func examine(_ entry: SourceObject, _ method: HTTPMethod) async throws -> SourceObject {
        let range = method == .GET ? 0..<1 : nil
        let found = try await send(
            method, entry, headers: SourceClient.headers(range: range, version: nil))
        var (object, opened) = (entry, try found.opened(isRange: range != nil))
        if range == nil, found.response.headers.first(name: "Accept-Ranges") == "bytes" {
            opened.range = 0..<1
        }
        (object.byteCount, object.version) = (opened.content.byteCount, opened.content.version)
        object.acceptsRanges = opened.hasRanges
        object.formerVersion = found.version(isFormer: true)
        // Release 0.4.0 has stored such a body without decoding it.
        object.revision = opened.content.coding
        if !opened.content.isStrong {
            // Beside a weak ETag, the date can still prove that nothing has changed.
            let date = found.response.strongDate
            object.isProven = date != nil
            object.revision = [object.revision, date].compactMap(\.self).joined(separator: " ")
        }
        return object
    }

    private func send(
        _ method: HTTPMethod, _ object: SourceObject, at earlierTarget: SourceURL? = nil,
        headers: HTTPHeaders
    ) async throws -> Found {
        var url = try earlierTarget ?? SourceURL(object.url ?? "")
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
            let response = try await client.send(
                method, url.target, origin: url.origin, headers: headers,
                timeout: method == .HEAD ? Self.headTimeout : nil)
            if response.hasContent {
                return Found(response: response, target: count == 0 ? nil : url)
            }
            guard [301, 302, 303, 307, 308].contains(response.status),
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

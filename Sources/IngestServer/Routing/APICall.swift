import Hummingbird
import IngestAPI
import Multiformats
import NIOCore
import Pinset

/// A request that has been matched to a route and authorized.
package struct APICall: Sendable {
    let request: Request
    var target: RequestTarget
    let context: APIContext
    /// `nil` without access control, on public routes and for forwarded requests.
    var token: TokenRecord?
    /// The value of the pattern's placeholder. For `{root}` it is a CID.
    var argument: String
    /// The components that `{path*}` or a second placeholder matched.
    var subpath: [[UInt8]]
    /// The version that a name in `{root}` was resolved to.
    var claim: ClaimID?
    var versionNumber: Int?
    /// Another peer has authorized the request and passed it on.
    var isForwarded = false

    var caller: PinCaller {
        PinCaller(token: token?.owner, isAdmin: token?.isAdmin ?? true)
    }

    var secondArgument: String { String(decoding: subpath.first ?? [], as: UTF8.self) }

    func cid() throws -> CID { try CID(argument) }

    func query() throws -> [QueryItem] { try QueryString.parse(target.query) }

    /// The `owner` parameter, which selects among datasets with the same name.
    func selectedOwner() throws -> String? {
        try query().first { $0.name == "owner" && $0.value != "" }?.value
    }
}

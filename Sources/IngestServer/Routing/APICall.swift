import Hummingbird
import IngestAPI
import Multiformats
import NIOCore
import Pinset

/// A request that has been matched to a route and authorized.
package struct APICall: Sendable {
    package let request: Request
    var target: RequestTarget
    package let context: APIContext
    /// `nil` without access control, on public routes and for forwarded requests.
    package var token: TokenRecord?
    /// The value of the pattern's placeholder. For `{root}` it is a CID.
    package var argument: String
    /// The components that `{path*}` or a second placeholder matched.
    package var subpath: [[UInt8]]
    /// The version that a name in `{root}` was resolved to.
    package var claim: ClaimID?
    var versionNumber: Int?
    /// Another peer has authorized the request and passed it on.
    var isForwarded: Bool

    package init(
        request: Request, target: RequestTarget, context: APIContext, token: TokenRecord? = nil,
        argument: String, subpath: [[UInt8]], isForwarded: Bool = false
    ) {
        self.request = request
        self.target = target
        self.context = context
        self.token = token
        self.argument = argument
        self.subpath = subpath
        self.isForwarded = isForwarded
    }

    package var caller: PinCaller {
        PinCaller(token: token?.owner, isAdmin: token?.isAdmin ?? true)
    }

    var secondArgument: String { String(decoding: subpath.first ?? [], as: UTF8.self) }

    package func cid() throws -> CID { try CID(argument) }

    package func query() throws -> [QueryItem] { try QueryString.parse(target.query) }

    /// The `owner` parameter, which selects among datasets with the same name.
    func selectedOwner() throws -> String? {
        try query().first { $0.name == "owner" && $0.value != "" }?.value
    }
}

import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

extension TestCluster {
    @discardableResult
    mutating func run(_ command: CatalogCommand) -> Outcome { run(.catalog(command)) }

    /// Adds the content `root`, which has a shard of its own.
    mutating func add(
        _ root: String, as name: String, by caller: PinCaller = .alice,
        _ edit: (inout TestAdd) -> Void = { _ in }
    ) {
        var request = TestAdd(root: root, caller: caller, name: name, shards: ["shard of \(root)"])
        edit(&request)
        add(request)
    }

    /// Commits an upload and returns the reason if it is refused.
    mutating func refusal(of add: TestAdd) -> Refusal? {
        let upload = prepare(add)
        return run(.commitUpload(upload.id, upload.commit)).refusal
    }

    func dataset(_ name: String, of caller: PinCaller = .alice) throws -> Dataset {
        try #require(state.dataset(named: name, owner: caller.token))
    }

    func claim(
        _ reference: String, for caller: PinCaller = .alice, in scope: VersionScope = .pinned
    ) throws -> Claim {
        try #require(state.resolve(reference, for: .reader(caller), in: scope).first?.claim)
    }

    /// The live versions, newest first, as `number:root`.
    func history(_ name: String, of caller: PinCaller = .alice, roots: [String]) throws -> [String]
    {
        state.versions(of: try dataset(name, of: caller).id).map { claim in
            "\(claim.version?.number ?? 0):\(roots.first { Names.cid($0) == claim.root } ?? "?")"
        }
    }

    /// A time after the next few thousand commands.
    var later: LogTime {
        LogTime(millisecondsSinceEpoch: state.logTime.millisecondsSinceEpoch + 10_000_000)
    }
}

extension TokenRecord {
    /// A token with the read scope and the caller's owner.
    static func reader(_ caller: PinCaller, datasets: [String] = []) -> TokenRecord {
        var token = TokenRecord("reader", scopes: [.read])
        token.owner = caller.token ?? token.id
        token.datasets = datasets.map(NamePattern.init)
        return token
    }
}

extension ClaimRequest {
    init(_ edit: (inout ClaimRequest) -> Void) {
        self.init()
        edit(&self)
    }
}

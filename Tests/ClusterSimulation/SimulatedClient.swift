import Multiformats
import Pinset
import ShardPlanner

/// Adds, reads, updates and removes datasets through any peer.
final class SimulatedClient {
    private static let attemptLimit = 40

    let tasks: TaskScope
    let number: Int
    private(set) var isDone = false
    unowned let world: World

    init(_ number: Int, in world: World) {
        self.number = number
        self.world = world
        tasks = TaskScope(in: world)
    }

    func begin() {
        tasks.spawn { [self] () async throws -> Void in
            // Merges need a long run of versions.
            while world.scenario.usesLayers, number == 0, world.isFaulty {
                try await attempt { try await add() }
                world.provokeOutage()
            }
            // A growing cluster needs new data at each of its sizes.
            while world.scenario.growth != nil, world.isFaulty {
                if world.truth.hasDisks {
                    try await attempt { try await runJob() }
                }
                try await tasks.sleep(world.random(10...8000), "next job")
            }
            for _ in 0..<world.random(5...12) where world.isFaulty {
                try await attempt { try await runJob() }
                try await tasks.sleep(world.random(10...8000), "next job")
            }
            isDone = true
        }
    }

    private func runJob() async throws {
        let pinned = world.truth.allRoots.map(\.root)
        guard !pinned.isEmpty else { return try await add() }
        if world.scenario.sharesRoots, world.random(0...1) == 0 {
            return try await runClaimJob(on: world.pick(world.claims))
        }
        let root = world.pick(pinned)
        switch world.random(0...11) {
        case 0: try await perform(.unpin(root))
        case 1:
            try await perform(.removeRoot(root, until: undoDeadline))
            try await tasks.sleep(world.random(0...15_000), "undo")
            try await perform(.restoreRoot(root))
        case 2 where world.scenario.redundancies.isEmpty: try await perform(.unpin(root))
        case 2, 3, 7:
            guard !world.scenario.redundancies.isEmpty else { return try await add() }
            try await update(root, to: world.pick(world.scenario.redundancies))
        case 4, 5:
            world.provokeRemoval(ofRoot: root)
            try await tasks.call(world.anyAddress(), "get", timeout: 3000) {
                try await $0.reader.read(root)
            }
        case 6 where world.scenario.usesBases:
            world.anyPeer()?.daemon?.compactor.isPurgeRequested = true
        default: try await add()
        }
    }

    var undoDeadline: LogTime { world.anyAddress().time(in: 10_000) }

    func perform(_ command: Command) async throws {
        _ = try await tasks.call(world.anyAddress(), "command", timeout: 4000) {
            try await $0.perform(command)
        }
    }

    private func update(_ root: CID, to redundancy: Redundancy) async throws {
        let admin = PinCaller(token: nil, isAdmin: true)
        try await perform(.updatePin(root, makeChange(to: redundancy), by: admin))
    }

    func makeChange(to redundancy: Redundancy) -> PinChange {
        var change = PinChange(setting: redundancy)
        if world.scenario.usesAllocations { change.allocations = allocations(for: redundancy) }
        return change
    }

    /// Empty, or enough members for the redundancy.
    func allocations(for redundancy: Redundancy) -> [PeerID] {
        guard world.scenario.usesAllocations, world.random(0...2) > 0 else { return [] }
        let members = world.truth.members.map(\.peer).shuffled(using: &world.random)
        return Array(members.prefix(redundancy.targetFileCount + world.random(0...1)))
    }

    // MARK: Uploads

    /// Retries until the dataset is pinned or the cluster has refused it twice.
    private func add() async throws {
        let dataset = world.pick(world.scenario.datasets)
        var refusalCount = 0
        for _ in 0..<Self.attemptLimit {
            let request = makeRequest(for: dataset)
            switch try await attempt({ try await upload(request, to: world.anyAddress()) }) {
            case .success(.complete(let upload, let root)):
                world.checkCommitted(upload, root: root, of: dataset)
                // Pruning the previous version leaves dead blocks to compact.
                if let base = request.base, base != root, world.random(0...1) == 0 {
                    try await prune(base)
                }
                return
            case .failure(let failure) where Self.isRefusal(failure): refusalCount += 1
            default: break
            }
            if refusalCount == 2 { return world.count(.refusedUpload) }
            try await tasks.sleep(world.random(1000...5000), "start over")
        }
        world.report("client \(number) cannot add \(dataset.root)")
    }

    private func prune(_ root: CID) async throws {
        guard world.scenario.sharesRoots else {
            return try await perform(.unpin(root))
        }
        try await pruneClaim(on: root)
    }

    private func makeRequest(for dataset: Dataset) -> SimulatedUploads.Request {
        let (name, owner) = world.scenario.sharesRoots ? pickClaimant() : (dataset.name, nil)
        let versions =
            world.scenario.sharesRoots
            ? world.truth.allRoots.map(\.root)
            : world.truth.versions(named: name, owner: nil).map(\.root)
        let hasBase = world.scenario.usesBases && !versions.isEmpty && world.random(0...5) > 0
        let choices = world.scenario.redundancies
        let redundancy = choices.isEmpty ? nil : world.pick(choices)
        if world.scenario.usesLayers, world.random(0...9) > 0,
            let request = makeRequestForNextVersion(dataset)
        {
            return request
        }
        return SimulatedUploads.Request(
            dataset: dataset, name: name, owner: owner, redundancy: redundancy,
            allocations: redundancy.map(allocations(for:)) ?? [],
            base: hasBase ? world.pick(versions) : nil,
            declaresLength: !hasBase && world.random(0...1) == 0,
            lifetime: world.random(0...5) == 0 ? world.random(10_000...40_000) : nil)
    }

    /// Adds to the history of the most recent claim, with its name, owner and policy.
    private func makeRequestForNextVersion(_ dataset: Dataset) -> SimulatedUploads.Request? {
        guard let newest = world.claims.filter(\.isLive).max(by: { $0.id < $1.id }),
            let policy = world.truth.root(newest.root)?.options.policy
        else { return nil }
        return SimulatedUploads.Request(
            dataset: dataset, name: newest.options.name, owner: newest.owner,
            redundancy: policy.redundancy, allocations: policy.userAllocations, base: newest.root,
            declaresLength: false, lifetime: nil)
    }

    private func upload(_ request: SimulatedUploads.Request, to peer: SimulatedPeer) async throws
        -> SimulatedUploads.Status
    {
        guard world.random(0...1) == 0 else {
            return try await tasks.call(peer, "add", timeout: 25_000) {
                try await $0.uploads.add(request)
            }
        }
        var coordinator = peer
        var upload = try await tasks.call(peer, "open", timeout: 5000) {
            try await $0.uploads.open(request)
        }
        var (acknowledged, failureCount) = (0, 0)
        while true {
            let offset = acknowledged
            let blocks = Array(request.dataset.blocks.dropFirst(offset).prefix(world.random(1...6)))
            // An impatient client continues elsewhere while its coordinator is still at work.
            let isImpatient = world.isFaulty && world.random(0...(blocks.isEmpty ? 3 : 11)) == 0
            let timeout = isImpatient ? world.random(5...60) : 5000
            let absence = offset > 0 ? world.provokeLongAbsence(of: coordinator) : nil
            let result = try await attempt {
                try await tasks.call(coordinator, "patch", timeout: timeout) { [upload] in
                    try await $0.uploads.append(blocks, at: offset, to: upload)
                }
            }
            // Like curl, this client can only wait.
            if let absence { try await tasks.sleep(absence, "wait for the coordinator") }
            switch result {
            case .success(.offset(let current)):
                if current < offset {
                    world.report("offset \(offset) was acknowledged, and is now \(current)")
                }
                acknowledged = current
                continue
            case .success(.ended) where world.truth.upload(upload)?.isFenced == true:
                failureCount += 1
                guard failureCount < 10 else { return .ended }
            case .success(let status): return status
            case .failure(let failure):
                failureCount += Self.isRefusal(failure) ? 5 : 1
                guard failureCount < 10 else { throw failure }
                if !isImpatient { try await tasks.sleep(world.random(200...3000), "resume") }
            }
            if isImpatient || world.random(0...3) == 0,
                let successor = try await handOver(upload, of: request, from: coordinator)
            {
                (coordinator, upload, acknowledged) = (successor.peer, successor.upload, 0)
            }
        }
    }

    /// `nil` if another peer cannot continue the upload now.
    private func handOver(
        _ upload: UploadID, of request: SimulatedUploads.Request, from coordinator: SimulatedPeer
    ) async throws -> (peer: SimulatedPeer, upload: UploadID)? {
        guard let peer = world.anyPeer(besides: coordinator),
            peer.state.upload(upload)?.lease != nil
        else { return nil }
        let result = try await attempt {
            try await tasks.call(peer, "continue", timeout: 5000) {
                try await $0.uploads.open(request, continuing: upload)
            }
        }
        guard case .success(let successor) = result else { return nil }
        return (peer, successor)
    }

    private static func isRefusal(_ failure: Failure) -> Bool {
        switch failure {
        case .refused, .commit(.pinnedLonger), .commit(.expiryPassed): true
        default: false
        }
    }
}

extension PinChange {
    init(setting redundancy: Redundancy) {
        self.init()
        if case .erasure(let scheme, let minimum) = redundancy {
            erasure = scheme
            minimumFragments = minimum
        } else {
            replicationMin = redundancy.minimumFactor
            replicationMax = redundancy.maximumFactor
        }
    }
}

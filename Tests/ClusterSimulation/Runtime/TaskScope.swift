/// The tasks of one simulated process. They suspend only here, in virtual time.
final class TaskScope {
    typealias Pending<Value> = Promise<Result<Value, Failure>>

    unowned let world: World
    private(set) var isAlive = true
    private var suspended: [Int: UnsafeContinuation<Void, Never>] = [:]
    private var suspensionCount = 0

    init(in world: World) { self.world = world }

    /// Makes every task throw `ProcessExit` from its current suspension.
    func kill() {
        isAlive = false
        for key in suspended.keys.sorted() { suspended.removeValue(forKey: key)?.resume() }
    }

    /// Starts a task. Its result is `disconnected` if the process is killed first.
    @discardableResult
    func spawn<Value>(_ body: @escaping () async throws -> Value) -> Pending<Value> {
        let pending = Pending<Value>()
        world.executor.spawn { [self] in
            do {
                guard isAlive else { throw ProcessExit() }
                let result = try await attempt(body)
                pending.resolve(result)
            } catch is ProcessExit {
                pending.resolve(.failure(.disconnected))
            } catch {
                world.report("unexpected error: \(error)")
            }
        }
        return pending
    }

    /// Runs a background job at about this interval. A failed pass is retried by the next one.
    func every(_ interval: Int, _ label: StaticString, _ pass: @escaping () async throws -> Void) {
        spawn { [self] () async throws -> Void in
            while true {
                try await sleep(world.random(interval / 2...interval), label)
                try await attempt(pass)
            }
        }
    }

    func sleep(_ delay: Int, _ label: StaticString) async throws {
        try await suspend { world.after(delay, label, $0) }
    }

    func wait<Value>(for promise: Promise<Value>, timeout: Int? = nil) async throws -> Value {
        if let value = promise.value { return value }
        try await suspend { resume in
            promise.observe { _ in resume() }
            if let timeout { world.after(timeout, "timeout", resume) }
        }
        guard let value = promise.value else { throw Failure.timeout }
        return value
    }

    /// Sends a request over the faulty network and runs `handler` in the receiving process.
    ///
    /// - Parameter sender: The number of the calling peer; `nil` for a client.
    func call<Value>(
        _ peer: SimulatedPeer, from sender: Int? = nil, _ label: StaticString, timeout: Int,
        _ handler: @escaping (SimulatedDaemon) async throws -> Value
    ) async throws -> Value {
        let response = Pending<Value>()
        world.send(from: sender, to: peer, label) { [self] in
            guard peer.isReady, let daemon = peer.daemon else {
                return response.resolve(.failure(.disconnected))
            }
            let pending: Pending<Value> = daemon.tasks.spawn { try await handler(daemon) }
            pending.observe { result in self.world.answer("response") { response.resolve(result) } }
        }
        return try await wait(for: response, timeout: timeout).get()
    }

    private func suspend(_ register: (@escaping () -> Void) -> Void) async throws {
        guard isAlive else { throw ProcessExit() }
        suspensionCount += 1
        let key = suspensionCount
        register { [self] in suspended.removeValue(forKey: key)?.resume() }
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            suspended[key] = continuation
        }
        guard isAlive else { throw ProcessExit() }
    }
}

extension Duration {
    var inMilliseconds: Int { Int(self / Duration.milliseconds(1)) }
}

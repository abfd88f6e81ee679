import Synchronization

/// Bounds the tasks of nested loops together.
///
/// Every loop may run one task, and needs a slot for each further one. No loop waits for a slot, so
/// nesting cannot deadlock.
final class TaskSlots: Sendable {
    /// A lock, because slots are returned in `defer`.
    private let counts: Mutex<(all: Int, held: Int)>

    init(count: Int) { counts = Mutex((count, 0)) }

    /// A loop that is running takes the new slots when one of its tasks has completed.
    func grow(to count: Int) { counts.withLock { $0.all = max($0.all, count) } }

    /// Starts `body` for the elements in order. The first error cancels the other tasks.
    ///
    /// - Parameter width: The most tasks of this loop.
    func forEach<Element: Sendable>(
        _ elements: some Collection<Element>, width: Int = .max,
        _ body: @escaping @Sendable (Element) async throws -> Void
    ) async throws {
        var heldCount = 0
        defer { counts.withLock { $0.held -= heldCount } }
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (index, element) in elements.enumerated() {
                try Task.checkCancellation()
                if index > 0 {
                    if heldCount + 1 < width, takeSlot() {
                        heldCount += 1
                    } else {
                        try await group.next()
                    }
                }
                group.addTask { try await body(element) }
            }
            while try await group.next() != nil, heldCount > 0 {
                heldCount -= 1
                counts.withLock { $0.held -= 1 }
            }
        }
    }

    private func takeSlot() -> Bool {
        counts.withLock { counts in
            guard counts.held < counts.all else { return false }
            counts.held += 1
            return true
        }
    }
}

/// Like `defer`, for a cleanup that can wait or fail. An error of `body` takes precedence.
func withCleanup<Value>(_ cleanup: () async throws -> Void, after body: () async throws -> Value)
    async throws -> Value
{
    let value: Value
    do {
        value = try await body()
    } catch {
        try? await cleanup()
        throw error
    }
    try await cleanup()
    return value
}

import Synchronization

/// Bounds the tasks of nested loops together.
///
/// Every loop may run one task, and needs a slot for each further one. No loop waits for a slot, so
/// nesting cannot deadlock.
final class TaskSlots: Sendable {
    /// A lock, because slots are returned in `defer`.
    private let freeCount: Mutex<Int>

    init(count: Int) { freeCount = Mutex(count) }

    /// Starts `body` for the elements in order. The first error cancels the other tasks.
    ///
    /// - Parameter width: The most tasks of this loop.
    func forEach<Element: Sendable>(
        _ elements: some Collection<Element>, width: Int = .max,
        _ body: @escaping @Sendable (Element) async throws -> Void
    ) async throws {
        var heldCount = 0
        defer { freeCount.withLock { $0 += heldCount } }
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
                freeCount.withLock { $0 += 1 }
            }
        }
    }

    private func takeSlot() -> Bool {
        freeCount.withLock { count in
            guard count > 0 else { return false }
            count -= 1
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

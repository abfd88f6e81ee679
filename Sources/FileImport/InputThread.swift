import ImportPipeline
import PosixIO

/// Reads an input on a thread of its own, so that waiting for it delays no request.
package struct InputThread {
    /// Fills a buffer with the bytes at an offset, and returns their number. Fewer mean the end.
    package typealias Fill = @Sendable (UnsafeMutableRawBufferPointer, _ offset: Int) throws -> Int

    private let thread: WorkerPool
    private let stream: StreamInput?

    /// - Parameter stream: Is cancelled with the task, because it may never return otherwise.
    package init(_ stream: StreamInput?) throws {
        thread = try WorkerPool(name: "read", threadCount: 1)
        self.stream = stream
    }

    func run<Value: Sendable>(_ read: @escaping @Sendable () throws -> Value) async throws -> Value
    {
        try await value(of: thread.start(read))
    }

    /// Passes the input to `consume`, and reads the next run meanwhile.
    package func forEachRun(
        _ fill: @escaping Fill, consume: (UnsafeRawBufferPointer) async throws -> Void
    )
        async throws
    {
        let capacity = ImportPipeline.maximumRunByteCount
        let buffers = (0..<2).map { _ in AlignedBuffer(byteCount: capacity) }
        func read(_ number: Int) -> Completion<Int> {
            thread.start { try fill(buffers[number % 2].bytes, number * capacity) }
        }
        var next: Completion<Int>? = read(0)
        defer { if next != nil { stream?.cancel() } }
        var number = 0
        while let pending = next {
            let count = try await value(of: pending)
            try Task.checkCancellation()
            next = count == capacity ? read(number + 1) : nil
            try await consume(UnsafeRawBufferPointer(rebasing: buffers[number % 2].bytes[..<count]))
            number += 1
        }
        withExtendedLifetime(buffers) {}
    }

    private func value<Value: Sendable>(of read: Completion<Value>) async throws -> Value {
        try await withTaskCancellationHandler {
            try await read.value()
        } onCancel: { [stream] in
            stream?.cancel()
        }
    }
}

import Synchronization

/// Counts bytes while they pass, for whoever draws them.
package final class ProgressMeter: Sendable {
    private let count = Atomic<Int>(0)
    private let transferred = Atomic<Int>(0)
    /// Negative while unknown.
    private let total = Atomic<Int>(-1)
    private let currentStep = Mutex<String?>(nil)

    /// What is done with the bytes, for a log.
    package let phase: String

    package init(phase: String = "transferring") {
        self.phase = phase
    }

    /// Bytes that have passed; goes back when some have to pass again.
    package var byteCount: Int {
        get { count.load(ordering: .relaxed) }
        set { count.store(newValue, ordering: .relaxed) }
    }

    /// What the service is doing after the last byte.
    package var step: String? {
        get { currentStep.withLock { $0 } }
        set { currentStep.withLock { $0 = newValue } }
    }

    /// Bytes transferred by this process. Unlike `byteCount`, it does not jump on a resume.
    package var transferredByteCount: Int { transferred.load(ordering: .relaxed) }

    /// The expected final `byteCount`, for a transfer that learns it after it has started.
    package var totalByteCount: Int? {
        get {
            let known = total.load(ordering: .relaxed)
            return known < 0 ? nil : known
        }
        set { total.store(newValue ?? -1, ordering: .relaxed) }
    }

    /// `totalByteCount`, until the transfer exceeds it: the sizes in a DAG's links can be wrong.
    package var plausibleTotalByteCount: Int? {
        totalByteCount.flatMap { $0 < byteCount ? nil : $0 }
    }

    /// Advances past bytes that need no transfer, without affecting the rate.
    ///
    /// - Parameter byteCount: May be untrusted; a negative or absurd value cannot overflow the meter.
    package func skip(_ byteCount: Int) {
        count.add(max(0, min(byteCount, Int.max / 2 - self.byteCount)), ordering: .relaxed)
    }

    package func add(_ byteCount: Int) {
        count.add(byteCount, ordering: .relaxed)
        transferred.add(byteCount, ordering: .relaxed)
    }
}

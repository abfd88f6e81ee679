import FileImport
import Glibc
import Synchronization

/// Shows progress as a bar on a terminal, and elsewhere as a line now and then. SIGUSR1 prints a
/// line in any case.
struct ProgressOutput {
    private static let longestInterval = Duration.seconds(60)
    /// Set by the signal handler.
    private static let isRequested = Atomic(false)

    let isShown: Bool
    private let isBar: Bool
    private var interval = Duration.milliseconds(500)
    private var nextLine: ContinuousClock.Instant

    /// - Parameter isWanted: What the user asks for; by default there is a bar on a terminal.
    init(isWanted: Bool?) {
        isBar = Console.shared.errorIsTerminal && environment("TERM") != "dumb"
        isShown = isWanted ?? isBar
        nextLine = .now + interval
    }

    /// Batch systems send SIGUSR1 before a time limit, which would otherwise end the process.
    static func watchSignal() {
        signal(SIGUSR1) { _ in ProgressOutput.isRequested.store(true, ordering: .relaxed) }
    }

    /// Call it several times a second.
    mutating func show(bar: (_ width: Int) -> String, line: () -> String) {
        if Self.isRequested.exchange(false, ordering: .relaxed) { Console.notify(line()) }
        guard isShown else { return }
        if isBar { return Console.shared.showBar(bar(terminalWidth() - 1)) }
        guard .now >= nextLine else { return }
        interval = min(interval * 2, Self.longestInterval)
        nextLine = .now + interval
        Console.notify(line())
    }
}

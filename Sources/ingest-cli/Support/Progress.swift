import FileImport
import Glibc
import IngestAPI
import IngestClient
import ShardPlanner
import Synchronization

/// How a transfer is going, in one line. The numbers count bytes sent.
struct ProgressText {
    var passedByteCount: Int
    /// Nil where the length is not known before the end.
    var totalByteCount: Int?
    /// Bytes a second; 0 while there is nothing to tell it from.
    var rate: Double
    var phase = "transferring"
    /// See `ProgressMeter.step`.
    var step: String?

    /// Between 0 and 1. Nothing to do is done.
    var fraction: Double? { totalByteCount.map { Self.fraction(passedByteCount, of: $0) } }

    private static func fraction(_ part: Int, of whole: Int) -> Double {
        whole > 0 ? min(1, Double(part) / Double(whole)) : 1
    }

    /// Seconds left at the present rate.
    var secondsLeft: Int? {
        guard let totalByteCount, rate >= 1 else { return nil }
        let seconds = Double(max(0, totalByteCount - passedByteCount)) / rate
        return seconds < 1e9 ? Int(seconds.rounded(.up)) : nil
    }

    /// - Parameter width: Columns there are; the bar takes what the numbers leave.
    func line(width: Int) -> String {
        if let step {
            return String("\(ByteCountText.text(passedByteCount)) sent; \(step)".prefix(width))
        }
        let rateText = rate >= 1 ? "  \(ByteCountText.text(Int(rate)))/s" : ""
        guard let fraction, let totalByteCount else {
            return String("\(ByteCountText.text(passedByteCount))\(rateText)".prefix(width))
        }
        let left = secondsLeft.map { "  \(Self.clock($0)) left" } ?? ""
        let numbers =
            "\(ByteCountText.text(passedByteCount)) of \(ByteCountText.text(totalByteCount))"
            + rateText + left
        // All is done when the root is there, and then there is no bar any more.
        let percent = "\(min(99, Int(fraction * 100)))%"
        let padded = String(repeating: " ", count: 4 - percent.count) + percent
        let room = min(40, width - numbers.count - padded.count - 5)
        guard room >= 4 else { return String("\(padded) \(numbers)".prefix(width)) }
        let filled = Int(fraction * Double(room))
        let bar =
            String(repeating: "#", count: filled) + String(repeating: ".", count: room - filled)
        return "\(padded) [\(bar)] \(numbers)"
    }

    /// For a log, where a line has no limit and no bar.
    var sentence: String {
        var parts = [ByteCountText.text(passedByteCount)]
        if let totalByteCount, let fraction {
            parts[0] +=
                " of \(ByteCountText.text(totalByteCount)) (\(min(99, Int(fraction * 100)))%)"
        }
        if let step {
            parts.append(step)
        } else if rate >= 1 {
            parts.append(Self.speed(Int(rate), secondsLeft: secondsLeft))
        }
        return "\(fraction == 1 ? "finishing" : phase): " + parts.joined(separator: ", ")
    }

    static func speed(_ bytesPerSecond: Int, secondsLeft: Int?) -> String {
        "\(ByteCountText.text(bytesPerSecond))/s"
            + (secondsLeft.map { ", \(clock($0)) left" } ?? "")
    }

    static func idle(since time: WallTime) -> String {
        "idle for " + clock(secondsSince(time))
    }

    static func secondsSince(_ time: WallTime) -> Int {
        max(0, Glibc.time(nil) - Int(time.seconds))
    }

    /// `0:07`, `12:34` or `1:02:03`.
    static func clock(_ seconds: Int) -> String {
        func two(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }
        let (hours, minutes) = (seconds / 3600, seconds / 60 % 60)
        return hours > 0
            ? "\(hours):\(two(minutes)):\(two(seconds % 60))" : "\(minutes):\(two(seconds % 60))"
    }
}

/// A rate that follows changes within seconds and does not flicker: the mean since the start at first,
/// for what begins with full buffers begins too fast.
struct SmoothedRate {
    private static let span = 2.0

    private(set) var bytesPerSecond = 0.0
    private var lastByteCount = 0
    private var elapsedSeconds = 0.0

    mutating func update(byteCount: Int, afterSeconds seconds: Double) {
        guard seconds > 0 else { return }
        let current = Double(max(0, byteCount - lastByteCount)) / seconds
        lastByteCount = byteCount
        elapsedSeconds += seconds
        let weight = min(1, seconds / min(elapsedSeconds, Self.span))
        bytesPerSecond += (current - bytesPerSecond) * weight
    }
}

/// One line on the terminal for all transfers of a command, drawn ten times a second while there are any.
final class ProgressBar: ProgressDisplay {
    private struct Transfer {
        let meter: ProgressMeter
        let totalByteCount: Int?
    }

    private struct State {
        /// Those that have ended count until all have, so that nothing goes back.
        var transfers: [Transfer] = []
        var activeCount = 0
        var drawing: Task<Void, Never>?
    }

    private let output: ProgressOutput
    private let state = Mutex(State())

    /// - Parameter isWanted: What the user asks for; by default there is one on a terminal.
    init(isWanted: Bool?) {
        output = ProgressOutput(isWanted: isWanted)
    }

    var isShown: Bool { output.isShown }

    /// Follows `meter` while `body` runs, also if only SIGUSR1 can show it.
    func showing<Result>(
        _ meter: ProgressMeter, totalByteCount: Int?, _ body: () async throws -> Result
    ) async throws -> Result {
        begin(Transfer(meter: meter, totalByteCount: totalByteCount))
        do {
            let result = try await body()
            await end()
            return result
        } catch {
            await end()
            throw error
        }
    }

    private func begin(_ transfer: Transfer) {
        state.withLock { state in
            state.transfers.append(transfer)
            state.activeCount += 1
            // Not a child: it must not keep what is shown from being called where its caller is.
            if state.drawing == nil { state.drawing = Task { await self.draw() } }
        }
    }

    private func end() async {
        let drawing = state.withLock { state -> Task<Void, Never>? in
            state.activeCount -= 1
            guard state.activeCount == 0 else { return nil }
            defer { (state.drawing, state.transfers) = (nil, []) }
            return state.drawing
        }
        drawing?.cancel()
        await drawing?.value
        if drawing != nil { Console.shared.removeBar() }
    }

    private func draw() async {
        var output = output
        var rate = SmoothedRate()
        var last = ContinuousClock.now
        while !Task.isCancelled {
            // The only thing sleeping throws is the cancellation that ends the loop.
            try? await Task.sleep(for: .milliseconds(100))
            let now = ContinuousClock.now
            let span = (now - last).components
            last = now
            let transfers = state.withLock { $0.transfers }
            var text = Self.text(transfers)
            rate.update(
                byteCount: transfers.reduce(0) { $0 + $1.meter.transferredByteCount },
                afterSeconds: Double(span.seconds) + Double(span.attoseconds) / 1e18)
            text.rate = rate.bytesPerSecond
            if !Task.isCancelled {
                output.show(bar: text.line(width:), line: { text.sentence })
            }
        }
    }

    private static func text(_ transfers: [Transfer]) -> ProgressText {
        var text = ProgressText(passedByteCount: 0, totalByteCount: 0, rate: 0)
        for transfer in transfers {
            text.passedByteCount += transfer.meter.byteCount
            text.phase = transfer.meter.phase
            if transfers.count == 1 { text.step = transfer.meter.step }
            // One of unknown length makes the sum unknown.
            text.totalByteCount = text.totalByteCount.flatMap { sum in
                (transfer.totalByteCount ?? transfer.meter.plausibleTotalByteCount).map { sum + $0 }
            }
        }
        return text
    }
}

func terminalWidth(of descriptor: Int32 = STDERR_FILENO) -> Int {
    var size = winsize()
    guard ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0 else { return 80 }
    return Int(size.ws_col)
}

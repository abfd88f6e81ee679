import ArgumentParser
import CShims
import FileImport
import Glibc
import IngestAPI
import PosixIO

/// Where the program starts: it parses, runs one command, and turns what comes out of it into an
/// exit code and one line.
@main
enum Program {
    static func main() async {
        StandardStreams.open()
        StreamInput.recordClosedDescriptors()
        CallerSettings.record()
        // Pieces of 1 MiB are reused instead of being mapped anew.
        cshims_tune_malloc(64 << 20, 128 << 20, 2)
        // A closed pipe is an error of the write that meets it.
        signal(SIGPIPE, SIG_IGN)
        // A deep tree has a directory open for each level.
        OpenFileLimit.raise()
        // NIO's own count ignores the affinity that a batch scheduler sets.
        setenv("NIO_SINGLETON_GROUP_LOOP_COUNT", "\(ProcessorCount.available)", 0)
        let task = Task { await run(arguments()) }
        ProgressOutput.watchSignal()
        Interrupts.watch {
            StreamInput.cancelAll()
            task.cancel()
        }
        exit(await task.value)
    }

    /// `CommandLine.arguments` replaces invalid UTF-8, which could select a different file.
    private static func arguments() -> [String] {
        (1..<max(1, Int(CommandLine.argc))).compactMap { index in
            CommandLine.unsafeArgv[index].map { RawArgument(cString: $0).encoded }
        }
    }

    private static func run(_ arguments: [String]) async -> Int32 {
        do {
            var command = try IngestCommand.parseNamingUnknownOptions(arguments)
            if arguments.contains(where: { $0.utf8.contains(0) }) {
                try RawArgument.rejectInvalidText(in: command)
            }
            if var asynchronous = command as? any AsyncParsableCommand {
                try await asynchronous.run()
            } else {
                try command.run()
            }
            try Console.shared.finish()
            return ExitCode.done.rawValue
        } catch let outcome as CommandOutcome {
            return finish(outcome)
        } catch {
            guard isFromParser(error) else { return finish(CommandOutcome(error)) }
            let message = IngestCommand.fullMessage(for: error).replacing("\0", with: "\\x")
            guard IngestCommand.exitCode(for: error) != .success else {
                let text = ShortHelp.text(from: message, for: arguments) ?? "\(HelpText(message))"
                return finish {
                    try Console.shared.printLines(Array("\(text)\n".utf8))
                }
            }
            if let advice = CommandSuggestion.message(for: arguments, of: IngestCommand.self) {
                return finish(CommandOutcome(.local, advice))
            }
            Console.shared.printError(message, isMultiline: true)
            return ExitCode.local.rawValue
        }
    }

    private static func finish(_ outcome: CommandOutcome) -> Int32 {
        // What was printed before the failure is still wanted; a pipe that is closed ends us either way.
        try? Console.shared.flush()
        if let message = outcome.message { Console.shared.printError("ingest-cli: \(message)") }
        return outcome.code.rawValue
    }

    private static func finish(_ body: () throws -> Void) -> Int32 {
        do {
            try body()
            try Console.shared.flush()
            return ExitCode.done.rawValue
        } catch {
            return finish(CommandOutcome(error))
        }
    }

    /// Whether the argument parser made this error: a wrong command line, or a plea for help.
    private static func isFromParser(_ error: any Error) -> Bool {
        error is CleanExit || error is ValidationError
            || String(reflecting: type(of: error)).hasPrefix("ArgumentParser.")
    }
}

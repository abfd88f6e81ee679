import Foundation
import IngestAPI
import Logging

extension Logger {
    /// The log of the daemon: standard error, one line an event.
    static func daemon(_ level: Level, isJSON: Bool, names: HolderNames? = nil) -> Logger {
        var log = Logger(label: "ingestd") {
            isJSON
                ? SanitizingLogHandler(JSONLogHandler(), escapesText: false, names: names)
                : SanitizingLogHandler(
                    StreamLogHandler.standardError(label: $0), escapesText: true, names: names)
        }
        log.logLevel = level
        return log
    }
}

/// Writes events as JSON objects with `time`, `level`, `message` and the metadata as texts.
struct JSONLogHandler: LogHandler {
    var logLevel = Logger.Level.info
    var metadata: Logger.Metadata = [:]
    var metadataProvider: Logger.MetadataProvider?

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        // What cannot be written has nowhere to be told.
        try? FileHandle.standardError.write(contentsOf: Data(line(event, at: .now)))
    }

    func line(_ event: LogEvent, at time: WallTime) -> [UInt8] {
        let known = metadata.merging(metadataProvider?.get() ?? [:]) { $1 }
        let all = known.merging(event.metadata ?? [:]) { $1 }
        let fields =
            [
                ("time", time.description), ("level", event.level.rawValue),
                ("message", event.message.description),
            ] + all.sorted { $0.key < $1.key }.map { ($0.key, $0.value.description) }
        var line: [UInt8] = []
        for (name, value) in fields {
            line.append(UInt8(ascii: line.isEmpty ? "{" : ","))
            JSONText.appendString(name.utf8, to: &line)
            line.append(UInt8(ascii: ":"))
            JSONText.appendString(value.utf8, to: &line)
        }
        // JSON allows raw C1 controls, but terminals interpret them.
        return TerminalText.escaped(line) + Array("}\n".utf8)
    }
}

import IngestAPI
import Logging

/// Removes credentials and control characters from events before another handler writes them.
struct SanitizingLogHandler: LogHandler {
    var logLevel = Logger.Level.info
    var metadata: Logger.Metadata = [:]
    var metadataProvider: Logger.MetadataProvider?
    private let output: any LogHandler
    private let escapesText: Bool
    private let names: HolderNames?

    /// - Parameter escapesText: False if `output` has its own escaping, as JSON does.
    init(_ output: any LogHandler, escapesText: Bool, names: HolderNames? = nil) {
        self.names = names
        self.output = output
        self.escapesText = escapesText
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        var fields = metadata.merging(metadataProvider?.get() ?? [:]) { $1 }
        fields.merge(event.metadata ?? [:]) { $1 }
        if let error = event.error { fields["error"] = "\(error)" }
        if let names { fields = names.adding(to: fields) }
        var event = event
        event.error = nil
        event.message = "\(sanitized(event.message.description))"
        event.metadata = fields.mapValues { .string(sanitized($0.description)) }
        output.log(event: event)
    }

    private func sanitized(_ text: String) -> String {
        let redacted = Redaction.redact(text)
        return escapesText ? TerminalText.escaped(redacted) : redacted
    }
}

import IngestClient

extension Download {
    /// Writes a file to standard output. On a terminal, control characters are escaped.
    func print() async throws {
        var filter = Console.shared.outputIsTerminal ? TerminalFilter() : nil
        try await stream { bytes in
            try Console.shared.print(filter?.escape(Array(bytes)) ?? Array(bytes))
        }
        if let filter { try Console.shared.print(filter.remainder) }
    }
}

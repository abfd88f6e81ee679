import IngestAPI

extension DrainDocument {
    /// Warns if the remaining servers and disks cannot keep the protection.
    ///
    /// - Parameter subject: The peer or disk that is to be removed.
    func warnIfWeaker(without subject: String) {
        guard isWeaker, let before, let after else { return }
        let result =
            after.hosts < 0
            ? "has too few places left" : "will survive \(after.phrase(insteadOf: before))"
        Console.shared.warn(
            "without \(subject), some data \(result); it now survives \(before.phrase), and the "
                + "remaining servers cannot keep that")
    }

    /// States what the data will survive, before a drain begins.
    func announce(drainOf subject: String) {
        warnIfWeaker(without: subject)
        guard !isWeaker, Console.shared.outputIsTerminal, let after, after.hosts >= 0 else {
            return
        }
        Console.notify("without \(subject), its data will survive \(after.phrase)")
    }
}

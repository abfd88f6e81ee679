import Pinset

/// The single failures that a shard must survive.
struct Promised {
    var survivesDisk: Bool
    var survivesServer: Bool

    init(_ form: Layout.Form, on layout: Layout) {
        survivesDisk = layout.survivesDisk(with: form)
        survivesServer = layout.survivesServer(with: form)
    }

    /// Tries each of them, and names the first that leaves no readable form.
    func fatalFailure(of forms: [Survival.Form]) -> String? {
        func isReadable(without isLost: (PeerRecord) -> Bool) -> Bool {
            forms.contains { form in
                form.files.count { !$0.allSatisfy(isLost) } >= form.dataCount
            }
        }
        for holder in forms.flatMap({ $0.files.joined() }) {
            if survivesDisk, !isReadable(without: { $0.peer == holder.peer }) {
                return "the loss of \(holder.name)"
            }
            if survivesServer, !isReadable(without: { $0.owner == holder.owner }) {
                return "the loss of the server of \(holder.name)"
            }
        }
        return nil
    }
}

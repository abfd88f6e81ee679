/// The output of `--help`. The argument parser prints shared option groups before a command's own options.
package struct HelpText: CustomStringConvertible {
    private var paragraphs: [Substring]

    /// Moves the command's own options before the first titled group.
    package init(_ text: String) {
        paragraphs = text.split(separator: "\n\n", omittingEmptySubsequences: false)
        guard let own = paragraphs.firstIndex(where: { $0.hasPrefix("OPTIONS:\n") }),
            let firstGroup = paragraphs[..<own].firstIndex(where: Self.isTitledGroup)
        else { return }
        let endsWithNewline = paragraphs[own].hasSuffix("\n")
        paragraphs.insert(
            paragraphs.remove(at: own).dropLast(endsWithNewline ? 1 : 0), at: firstGroup)
        if endsWithNewline { paragraphs[own] += "\n" }
    }

    /// Replaces the options of a group with one line.
    package mutating func abbreviate(group title: String, as line: String) {
        let heading = title.uppercased() + ":\n"
        guard let index = paragraphs.firstIndex(where: { $0.hasPrefix(heading) }) else { return }
        paragraphs[index] = "\(heading)  \(line)\(paragraphs[index].hasSuffix("\n") ? "\n" : "")"
    }

    package var description: String { paragraphs.joined(separator: "\n\n") }

    private static func isTitledGroup(_ paragraph: Substring) -> Bool {
        paragraph.prefix { $0 != "\n" }.hasSuffix(" OPTIONS:")
    }
}

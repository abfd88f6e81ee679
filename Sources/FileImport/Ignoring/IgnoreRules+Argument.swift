extension IgnoreRules {
    /// The line of an ignore file that means what a pattern on the command line does.
    ///
    /// There, a pattern is never a comment, and `./` and `//` mean what they do in a path.
    package static func line(forArgument pattern: [UInt8]) -> [UInt8] {
        let slash = UInt8(ascii: "/")
        let negation = pattern.prefix(pattern.first == UInt8(ascii: "!") ? 1 : 0)
        let body = pattern.dropFirst(negation.count)
        let components = body.split(separator: slash)
        let names = components.filter { $0 != [UInt8(ascii: ".")] }
        guard !names.isEmpty else { return pattern }
        var line = Array(negation)
        if body.first == slash || components.count > 1 { line.append(slash) }
        line += names.joined(separator: [slash])
        if body.last == slash { line.append(slash) }
        return line.first == UInt8(ascii: "#") ? [UInt8(ascii: "\\")] + line : line
    }

    package mutating func add(argument: [UInt8]) { add(line: Self.line(forArgument: argument)) }
}

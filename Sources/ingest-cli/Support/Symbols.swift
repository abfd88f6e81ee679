import Glibc

/// Chooses the characters of bars and maps.
enum Symbols {
    /// Output to a pipe or a file does not depend on the locale.
    private static let areASCII =
        Console.shared.outputIsTerminal && lacksUTF8 { getenv($0).map { String(cString: $0) } }

    static func choose(_ symbol: Character, ascii: Character) -> Character {
        areASCII ? ascii : symbol
    }

    static var full: Character { choose("█", ascii: "#") }
    static var half: Character { choose("▌", ascii: "-") }
    static var empty: Character { choose("·", ascii: ".") }
    static var ellipsis: Character { choose("…", ascii: "~") }

    /// Whether the environment selects a locale with another character set. Without any locale, as in
    /// most containers, the terminal probably has UTF-8.
    static func lacksUTF8(variable: (String) -> String?) -> Bool {
        let locales = ["LC_ALL", "LC_CTYPE", "LANG"].compactMap(variable)
        guard let locale = locales.first(where: { !$0.isEmpty }) else { return false }
        return !locale.lowercased().replacing("-", with: "").contains("utf8")
    }
}

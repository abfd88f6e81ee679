/// One element of an `Accept` header (RFC 9110, section 12.5.1), in lower case.
package struct AcceptedType: Equatable, Sendable {
    package let name: String
    /// `name=value`, without quotes and without the weight.
    package let parameters: [String]
    package let weight: Double

    /// The acceptable types, most preferred first. A malformed weight counts as 1.
    package static func ranked(_ field: String) -> [AcceptedType] {
        field.split(separator: ",").compactMap { element -> AcceptedType? in
            let parts = element.filter { !" \t\"".contains($0) }.lowercased().split(separator: ";")
                .map(String.init)
            let stated = parts.first { $0.hasPrefix("q=") }.flatMap { Double($0.dropFirst(2)) } ?? 1
            guard let name = parts.first, stated != 0 else { return nil }
            return AcceptedType(
                name: name, parameters: parts.dropFirst().filter { !$0.hasPrefix("q=") },
                weight: (0...1).contains(stated) ? stated : 1)
        }.sorted { $0.weight > $1.weight }
    }
}

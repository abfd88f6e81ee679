import IngestAPI

extension QueryItem {
    func require(oneOf names: [String]) throws {
        guard names.contains(name) else {
            throw Problem(
                .badParameter,
                "unknown parameter '\(name.prefix(40))'; this path accepts \(names.joined(separator: ", "))"
            )
        }
    }

    func number<Number: FixedWidthInteger>(in range: ClosedRange<Number>) throws -> Number {
        let text = value ?? ""
        guard let number = Number(text), range.contains(number) else {
            throw Problem(
                .badParameter,
                "\(name) '\(text.prefix(40))' is not a number from \(range.lowerBound) to \(range.upperBound)"
            )
        }
        return number
    }
}

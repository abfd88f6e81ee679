import IngestAPI

/// What the signer of a POST form allows.
package struct PostPolicy: Sendable {
    private struct Rule {
        let field: String
        let text: String
        let isPrefix: Bool

        /// Compares bytes, because keys that are canonically equivalent are different objects.
        func allows(_ value: String) -> Bool {
            guard isPrefix else { return value.utf8.elementsEqual(text.utf8) }
            // A browser uses the last of several types, so each must match.
            let others = field == "content-type" ? value.fields(separatedBy: ",").dropFirst() : []
            return ([value] + others).allSatisfy { $0.utf8.starts(with: text.utf8) }
        }
    }

    /// Fields that need no condition.
    private static let exempt = ["awsaccesskeyid", "policy", "signature", "x-amz-signature"]

    private let end: WallTime
    private var rules: [Rule] = []
    private(set) var byteCounts = 0...S3Limits.bodyByteCount

    package init(json: [UInt8]) throws(S3Error) {
        let document: PolicyDocument
        do {
            document = try JSONBody.decode(PolicyDocument.self, from: json)
        } catch {
            throw S3Error(.invalidPolicyDocument, "the policy is invalid: \(error.reason)")
        }
        end = document.expiration
        for words in document.conditions.flatMap(\.lists) { try add(words) }
    }

    /// - Parameter fields: By lower-case name. A missing field counts as empty.
    func check(_ fields: [String: String], now: WallTime) throws(S3Error) {
        guard now <= end else {
            throw S3Error(.accessDenied, "the form's policy expired at \(end)")
        }
        if let rule = rules.first(where: { !$0.allows(fields[$0.field] ?? "") }) {
            throw S3Error(
                .accessDenied,
                "the policy requires the field '\(rule.field.prefix(80))' to "
                    + "\(rule.isPrefix ? "begin with" : "be") '\(rule.text.prefix(200))'")
        }
        let covered = Set(rules.map(\.field) + Self.exempt)
        let others = fields.keys.filter { !covered.contains($0) && !$0.hasPrefix("x-ignore-") }
        if let name = others.min() {
            throw S3Error(
                .accessDenied, "the policy has no condition for the field '\(name.prefix(80))'")
        }
    }

    private mutating func add(_ words: [String]) throws(S3Error) {
        let kind = words.count == 3 ? words[0].lowercased() : ""
        if kind == "eq" || kind == "starts-with", case ("", let field)? = words[1].halves(at: "$") {
            rules.append(Rule(field: field.lowercased(), text: words[2], isPrefix: kind != "eq"))
        } else if kind == "content-length-range", let least = words[1].naturalNumber,
            let most = words[2].naturalNumber, least <= most, byteCounts.overlaps(least...most)
        {
            byteCounts = byteCounts.clamped(to: least...most)
        } else {
            throw S3Error(
                .invalidPolicyDocument,
                "the condition [\(words.joined(separator: ", ").prefix(200))] must be [eq, $FIELD, "
                    + "TEXT], [starts-with, $FIELD, TEXT] or a satisfiable [content-length-range, "
                    + "MIN, MAX]")
        }
    }
}

private struct PolicyDocument: Decodable {
    /// A string, or an integer in decimal.
    struct Word: Decodable {
        let text: String

        init(from decoder: any Decoder) throws {
            let value = try decoder.singleValueContainer()
            // JSON has no way to ask for a value's type but to try it.
            text = try (try? value.decode(Int.self)).map { "\($0)" } ?? value.decode(String.self)
        }
    }

    /// A list, or an object, each entry of which abbreviates `["eq", "$NAME", VALUE]`.
    struct Condition: Decodable {
        let lists: [[String]]

        init(from decoder: any Decoder) throws {
            // As above.
            if let entries = try? [String: Word](from: decoder), !entries.isEmpty {
                lists = entries.sorted { $0.key < $1.key }.map { ["eq", "$" + $0, $1.text] }
            } else {
                lists = [try [Word](from: decoder).map(\.text)]
            }
        }
    }

    let expiration: WallTime
    let conditions: [Condition]
}

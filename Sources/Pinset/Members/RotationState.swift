import Multiformats

/// The fingerprints of the two cluster secrets that a member trusts during a rotation. The state
/// keeps them only to derive the audit entries of its steps.
package struct RotationState: Equatable, Sendable {
    package let old: String
    package let new: String
    /// Whether the member uses the new secret, or only trusts it.
    package let usesNew: Bool

    package init(old: String, new: String, usesNew: Bool) {
        self.old = old
        self.new = new
        self.usesNew = usesNew
    }

    /// The `ingestd secret` commands that lead from one state to another, with their secrets.
    static func steps(from before: Self?, to after: Self?) -> [(verb: String, secret: String)] {
        let continues = before?.old == after?.old && before?.new == after?.new
        var steps: [(verb: String, secret: String)] = []
        if let before, !continues {
            steps.append(("drop", before.usesNew ? before.old : before.new))
        }
        guard let after else { return steps }
        if !continues { steps.append(("add", after.new)) }
        let usedNew = continues && before?.usesNew == true
        if after.usesNew != usedNew { steps.append(("use", after.usesNew ? after.new : after.old)) }
        return steps
    }
}

extension RotationState: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("old", old)
        fields.put("new", new)
        fields.put("usesNew", usesNew)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "rotation state")
        old = try fields.take("old")
        new = try fields.take("new")
        usesNew = try fields.take("usesNew")
        try fields.finish()
    }
}

extension PinsetState {
    mutating func setRotation(_ id: PeerID, _ rotation: RotationState?) throws(Refusal) -> Outcome {
        try checkMember(id)
        holderTable.update(id) { $0.rotation = rotation }
        return .done
    }
}

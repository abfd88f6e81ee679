/// A value that arrives later. The first resolution wins.
final class Promise<Value> {
    private(set) var value: Value?
    private var observers: [(Value) -> Void] = []

    init(_ value: Value? = nil) { self.value = value }

    func resolve(_ result: Value) {
        guard case .none = value else { return }
        value = .some(result)
        for observer in observers { observer(result) }
        observers = []
    }

    func observe(_ body: @escaping (Value) -> Void) {
        if let value { body(value) } else { observers.append(body) }
    }
}

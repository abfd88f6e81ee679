import AsyncSupport
import IngestAPI
import Synchronization

/// A step of a walk whose blocks `TreeBatches` has yet to deliver.
struct PendingStep<Step: TreeStep>: Sendable {
    let step: Step
    /// `nil` if the step needs no block.
    private(set) var place: (group: StepGroup<Step>, index: Int)?

    /// Puts consecutive steps into groups that each fit into one request.
    static func grouping(_ steps: [Step]) -> [PendingStep] {
        var members: [[Int]] = []
        var itemCount = BlockList.itemLimit
        for (number, step) in steps.enumerated() {
            let count = step.needs.count
            guard count > 0 else { continue }
            if itemCount + count > BlockList.itemLimit {
                members.append([])
                itemCount = 0
            }
            members[members.count - 1].append(number)
            itemCount += count
        }
        var pending = steps.map { PendingStep(step: $0) }
        for numbers in members {
            let group = StepGroup(numbers.map { steps[$0] })
            for (index, number) in numbers.enumerated() { pending[number].place = (group, index) }
        }
        return pending
    }
}

struct OpenedStep<Step: TreeStep>: Sendable {
    let parts: [BlockList.Part]
    let children: Result<[PendingStep<Step>], any Error>

    /// The children of all steps share their groups.
    static func expanding(_ loaded: [(step: Step, parts: [BlockList.Part])]) -> [OpenedStep] {
        let families = loaded.map { one in Result { try one.step.children(one.parts) } }
        var all: [Step] = []
        for case .success(let children) in families { all += children }
        var pending = PendingStep.grouping(all)[...]
        return zip(loaded, families).map { one, family in
            let children = family.map { Array(pending.prefix($0.count)) }
            if case .success(let taken) = children { pending.removeFirst(taken.count) }
            return OpenedStep(parts: one.parts, children: children)
        }
    }
}

/// Steps that are loaded together and in order. It keeps each result until the walk takes it, or
/// until the walk has released all of the steps.
final class StepGroup<Step: TreeStep>: Sendable {
    typealias Loaded = Result<OpenedStep<Step>, any Error>

    private struct State {
        /// The steps before it have been loaded, or are left to single requests.
        var end = 0
        var results: [Int: Loaded] = [:]
        var cost = 0
        var taken: Set<Int> = []
    }

    /// With so many bytes in results that the walk has not taken, the group loads nothing further.
    static var costLimit: Int { 2 * BlockList.responseByteLimit }

    let steps: [Step]
    /// Held by the task that loads.
    let turn = AsyncSemaphore(limit: 1)
    /// A lock, because a result is taken while another task loads.
    private let state = Mutex(State())

    init(_ steps: [Step]) { self.steps = steps }

    static func cost(of parts: [BlockList.Part]) -> Int { parts.reduce(0) { $0 + $1.bytes.count } }

    func isLoaded(_ index: Int) -> Bool { state.withLock { index < $0.end } }

    /// The steps to load next. `nil` if the one at `index` has been loaded, or if the group is full.
    func nextIndices(reaching index: Int) -> [Int]? {
        state.withLock { state in
            guard index >= state.end, state.cost < Self.costLimit else { return nil }
            return (state.end..<steps.count).filter { !state.taken.contains($0) }
        }
    }

    func add(_ results: [Int: Loaded], upTo end: Int) {
        state.withLock { state in
            state.end = end
            for (index, result) in results where !state.taken.contains(index) {
                state.results[index] = result
                state.cost += Self.cost(of: result)
            }
        }
    }

    /// `nil` if the caller must load the step alone.
    func take(_ index: Int) -> Loaded? {
        state.withLock { state in
            state.taken.insert(index)
            guard let result = state.results.removeValue(forKey: index) else { return nil }
            state.cost -= Self.cost(of: result)
            return result
        }
    }

    private static func cost(of result: Loaded) -> Int {
        if case .success(let opened) = result { cost(of: opened.parts) } else { 0 }
    }
}

import CShims

/// How many threads can compute concurrently.
package enum ProcessorCount {
    /// The processors that this process may run on, or its CPU quota if that is lower.
    package static var available: Int {
        min(Int(cshims_processor_count()), ControlGroupLimits.current.processorCount ?? .max)
    }
}

import PosixIO

/// A command whose standard output a `StreamInput` reads.
package protocol StreamProducer: Sendable {
    var name: String { get }

    /// Starts the command, and returns its output.
    ///
    /// - Parameter privateDescriptors: Numbers that the command must not inherit.
    func start(closing privateDescriptors: Set<Int32>) throws -> FileDescriptor

    /// How the command has ended; `nil` while it runs. The reader calls it periodically.
    func end() throws -> ChildProcess.End?

    /// Declares that the command has ended by itself, and that all of its output was read.
    func release()

    /// Stops the command and its descendants, unless it was released.
    func terminate()
}

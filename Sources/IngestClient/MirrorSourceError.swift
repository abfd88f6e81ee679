/// The source of a mirror failed, as opposed to its destination.
package struct MirrorSourceError: Error {
    package let cause: ClientError
}

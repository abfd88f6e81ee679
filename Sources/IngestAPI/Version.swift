/// The release of both programs.
package enum Version {
    package static let text = "0.10.0"
}

import ArgumentParser
import Glibc

/// The program's arguments and its environment variables.
enum Invocation {
    /// Swift replaces invalid UTF-8 in both, which would silently change a path or a name.
    static func checkIsUTF8() throws {
        for index in 1..<max(1, Int(CommandLine.argc)) {
            try check(CommandLine.unsafeArgv[index], named: "argument \(index)")
        }
        for name in Setting.all.map(\.variable) + ["INGESTD_DATA"] {
            try check(getenv(name), named: "the environment variable \(name)")
        }
    }

    /// The error does not quote the value, which may be secret.
    private static func check(_ value: UnsafePointer<CChar>?, named name: String) throws {
        guard let value, String(validatingCString: value) == nil else { return }
        throw ValidationError(
            "\(name) is not valid UTF-8; save the script or unit file that sets it as UTF-8 text")
    }
}

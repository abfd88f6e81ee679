/// An upload that would replace content in a way that is rarely intended, without `replace=true`.
package enum WouldReplace: CodedError, Equatable {
    /// Each value names what would be replaced, as `NAME@VERSION` or `NAME/path`.
    case emptyPipe(String)
    case emptySource(String)
    case fileOverDirectory(String)

    package var errorCode: ErrorCode { .wouldReplace }

    package var description: String {
        let (cause, advice) =
            switch self {
            case .emptyPipe(let old):
                ("the input is empty and would replace \(old)", "check the command that writes it")
            case .emptySource(let old):
                ("the source has no files and would replace \(old)", "check its path and its mount")
            case .fileOverDirectory(let old):
                (
                    "a single file would replace the directory \(old)",
                    "add the file to it with `ingest-cli put`"
                )
            }
        return "\(cause), so nothing was stored; \(advice), or use --replace (replace=true)"
    }
}

extension ParameterError: CodedError {
    package var errorCode: ErrorCode { .badParameter }
}

extension ContentTypeError: CodedError {
    package var errorCode: ErrorCode {
        switch self {
        case .missing, .notMultipart: .mediaTypeUnsupported
        case .malformed, .boundaryMissing, .boundaryLength, .boundaryByte: .badMultipart
        }
    }
}

extension MultipartError: CodedError {
    package var errorCode: ErrorCode {
        switch problem {
        case .emptyBody: .emptyUpload
        case .bodyCutInBoundary, .bodyCutInHead, .finalBoundaryMissing: .bodyCut
        default: .badMultipart
        }
    }
}

extension UploadError: CodedError {
    package var errorCode: ErrorCode {
        switch self {
        case .multipart(let error): error.errorCode
        case .entry(_, .path), .symlinkTargetTooLong: .badPath
        case .entry, .directoryWithBody, .declaration: .badMultipart
        case .noEntries, .noFileChosen: .emptyUpload
        }
    }
}

import IngestAPI

/// Splits the body of a `PostObject` into its fields and the content of its file, piece by piece.
package struct FormDecoder {
    private enum Place {
        case field(name: String)
        case file
        /// Such as a submit button. Amazon ignores these fields too.
        case afterFile
    }

    /// Set when the file begins.
    package private(set) var form: PostForm?
    /// The bytes of the body that precede the file's content.
    package private(set) var fileOffset = 0

    private var parser: MultipartParser
    private var place = Place.field(name: "")
    private var fields: [String: String] = [:]
    private var value: [UInt8] = []
    private var fileByteCount = 0
    private var hasEmptyFilename = false

    package init(contentType: String?) throws(S3Error) {
        do {
            parser = MultipartParser(boundary: try MultipartBoundary(contentType: contentType))
        } catch {
            throw S3Error(.malformedPOSTRequest, error.description)
        }
    }

    /// - Parameter content: Gets the file's bytes, which are valid only during the call.
    package mutating func decode(
        _ bytes: UnsafeRawBufferPointer, content: (UnsafeRawBufferPointer) -> Void
    ) throws(S3Error) {
        var input = bytes
        while let event = try next(&input) {
            switch (event, place) {
            case (.partBegin(let header), _): try begin(header)
            case (.data(let data), .field): value += data
            case (.data(let data), .file):
                fileByteCount += data.count
                content(data)
            case (.partEnd, .field(let name)): try endField(name)
            case (.partEnd, .file): place = .afterFile
            case (_, .afterFile): break
            }
            try checkOverhead()
        }
        try checkOverhead()
    }

    /// - Throws: If the body was truncated or had no file.
    package func finish() throws(S3Error) {
        do {
            try parser.finish()
        } catch {
            throw S3Error(.malformedPOSTRequest, error.description)
        }
        guard form != nil else { throw Self.notOneFile }
        // This is how a browser sends a file input without a chosen file.
        guard fileByteCount > 0 || !hasEmptyFilename else {
            throw S3Error(.invalidArgument, "no file was chosen in the form; choose a file")
        }
    }

    private static let notOneFile = S3Error(
        .invalidArgument, "a form needs exactly one field named 'file', after the other fields")

    private mutating func next(_ input: inout UnsafeRawBufferPointer) throws(S3Error)
        -> MultipartParser.Event?
    {
        do {
            return try parser.next(&input)
        } catch {
            throw S3Error(.malformedPOSTRequest, error.description)
        }
    }

    private mutating func begin(_ header: PartHeader) throws(S3Error) {
        let name = header.fieldName.lossyText.lowercased()
        guard name == "file" else {
            if form == nil { place = .field(name: name) }
            return
        }
        guard form == nil else { throw Self.notOneFile }
        form = try PostForm(fields: fields, filename: header.filename ?? [])
        hasEmptyFilename = header.filename == []
        (place, fileOffset) = (.file, Int(parser.state.bodyOffset))
    }

    private mutating func endField(_ name: String) throws(S3Error) {
        guard let text = String(validating: value, as: UTF8.self),
            fields.updateValue(text, forKey: name) == nil
        else {
            throw S3Error(
                .invalidArgument, "the field '\(name.prefix(80))' is given twice, or is not UTF-8")
        }
        value = []
    }

    private func checkOverhead() throws(S3Error) {
        guard Int(parser.state.bodyOffset) - fileByteCount > S3Limits.formByteCount else { return }
        throw S3Error(
            .maxPostPreDataLengthExceeded,
            "the form has more than \(S3Limits.formByteCount) bytes besides the field named 'file'")
    }
}

import FileImport
import IngestAPI

extension SourceUpload {
    /// An upload from this machine.
    package init(
        _ input: AddInput, _ parameters: AddParameters, identity: [String],
        in context: UploadContext
    ) {
        let source: any UploadSource =
            parameters.format == .car ? CARSource(input) : EntrySource(input, parameters)
        var parameters = parameters
        // Empty output is deliberate if its command exits with 0, and is not committed otherwise.
        if input.stream?.hasProducer == false, input.archive == nil {
            parameters.terms.isPiped = true
        }
        self.init(source, parameters, identity: identity, in: context)
    }
}

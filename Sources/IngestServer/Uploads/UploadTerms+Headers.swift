import HTTPTypes
import IngestAPI

extension UploadTerms {
    init(_ headers: HTTPFields) throws {
        self.init()
        let value = { (name: String) in HTTPField.Name(name).flatMap { headers[$0] } }
        areNew = value(Self.renewalHeader).map(UploadFields.isTrue) ?? false
        guard let text = value(Self.datasetHeader) else { return }
        guard let id = Int(text), id > 0 else {
            throw Problem(.badRequest, "\(Self.datasetHeader) must be the id of GET /catalog/NAME")
        }
        dataset = id
    }
}

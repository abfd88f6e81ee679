import HTTPTypes
import Hummingbird
import IngestAPI
import NIOCore

extension Response {
    package static func text(_ text: String, type: String = "text/plain; charset=utf-8") -> Response
    {
        Response(
            status: .ok, headers: [.contentType: type],
            body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
    }

    package static func json(_ value: some Encodable) throws -> Response {
        Response(
            status: .ok, headers: [.contentType: APIField.json],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: try JSONBody.encode(value) + [10])))
    }

    /// One object a line, as ipfs-cluster answers lists.
    package static func lines(_ values: [some Encodable]) throws -> Response {
        Response(
            status: .ok, headers: [.contentType: APIField.jsonLines],
            body: ResponseBody(byteBuffer: try ByteBuffer(jsonLines: values)))
    }
}

extension ByteBuffer {
    init(jsonLines values: [some Encodable]) throws {
        self.init()
        for value in values { writeBytes(try JSONBody.encode(value) + [10]) }
    }
}

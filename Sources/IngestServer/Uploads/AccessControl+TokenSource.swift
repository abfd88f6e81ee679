import Pinset
import UploadService

extension AccessControl: TokenSource {
    func localToken(id: String) -> TokenRecord? { file.token(id: id) }
}

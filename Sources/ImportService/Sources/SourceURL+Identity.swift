import IngestAPI

extension SourceURL {
    /// The query items with which S3, CloudFront and Google Cloud Storage sign a URL.
    private static let signaturePrefixes = [
        "X-Amz-", "X-Goog-", "AWSAccessKeyId=", "Expires=", "Key-Pair-Id=", "Policy=", "Signature=",
    ]
    /// Without `sig`, these short names can mean anything.
    private static let azureNames: Set<Substring> = [
        "sig", "jwt", "se", "si", "sip", "ske", "skoid", "sks", "skt", "sktid", "skv", "sp", "spr",
        "sr",
        "srt", "ss", "st", "sv",
    ]

    /// The URL without credentials and signature. An unknown kind of signature only causes another fetch.
    ///
    /// - Parameter isFormer: As in release 0.4.0, which did not know the signatures of Azure.
    func identity(isFormer: Bool = false) -> String {
        let query = String(
            decoding: withQuery.utf8.dropFirst(description.utf8.count + 1), as: UTF8.self)
        let all = query.split(separator: "&")
        let isAzure = !isFormer && all.contains { $0.hasPrefix("sig=") }
        let items = all.filter { item in
            !Self.signaturePrefixes.contains { item.hasPrefix($0) }
                && !(isAzure && Self.azureNames.contains(item.prefix { $0 != "=" }))
        }
        return items.isEmpty ? description : "\(self)?" + items.joined(separator: "&")
    }
}

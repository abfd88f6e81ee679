enum EntityTag {
    /// Whether an If-Match or If-None-Match field names this tag, by weak comparison (RFC 9110, 8.8.3.2).
    static func matches(_ etag: String, _ field: String) -> Bool {
        let plain = etag.hasPrefix("W/") ? String(etag.dropFirst(2)) : etag
        return field.split(separator: ",").contains { candidate in
            let name = candidate.drop { $0 == " " }
            return name == "*" || name == plain || name == "W/\(plain)"
        }
    }
}

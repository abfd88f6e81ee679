/// The embedded web UI and API description.
package enum WebAssetFiles {
    package struct Asset: Sendable {
        package let mediaType: String
        package let bytes: [UInt8]
    }

    package static let openAPI = Asset(
        mediaType: "application/yaml", bytes: PackageResources.openapi_yaml)

    /// By path below `/ui/`.
    package static let webUI: [String: Asset] = [
        "": text("html", PackageResources.index_html),
        "page.css": text("css", PackageResources.page_css),
        "api.js": text("javascript", PackageResources.api_js),
        "map.js": text("javascript", PackageResources.map_js),
        "page.js": text("javascript", PackageResources.page_js),
        "placement.js": text("javascript", PackageResources.placement_js),
    ]

    private static func text(_ subtype: String, _ bytes: [UInt8]) -> Asset {
        Asset(mediaType: "text/\(subtype); charset=utf-8", bytes: bytes)
    }
}

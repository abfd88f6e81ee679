/// The embedded web UI and API description.
package enum WebAssetFiles {
    package static let description = PackageResources.openapi_yaml
}

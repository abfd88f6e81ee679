import Testing

struct WebAssetTests {
    @Test func everyAssetIsEmbeddedUnderItsOwnPath() throws {
        let table = try Sources.text(of: "Sources/WebAssets/WebAssets.c")
        let assets = try Sources.files(
            of: "WebAssets", suffixes: [".css", ".html", ".js", ".yaml"])
        #expect(assets.count == table.ranges(of: "#embed").count)
        for (path, text) in assets {
            #expect(table.contains("{\"\(path)\", TEXT{\n#embed \"\(path)\" "), "add \(path)")
            #expect(!text.utf8.contains(0), "a NUL would end \(path) early")
        }
    }
}

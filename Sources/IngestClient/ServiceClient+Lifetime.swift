extension ServiceClient {
    /// Runs `body` with a client whose connections are closed afterwards.
    package static func withClient<Result>(
        _ configurations: [ServiceConfiguration], _ body: (ServiceClient) async throws -> Result
    ) async throws -> Result {
        let client = try ServiceClient(configurations)
        do {
            let result = try await body(client)
            await client.shutDown()
            return result
        } catch {
            await client.shutDown()
            throw error
        }
    }

}

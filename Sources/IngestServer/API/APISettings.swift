import IngestAPI
import Pinset
import UploadService

/// The settings that the API uses. Closures return the current contents of reloadable files.
package struct APISettings: Sendable {
    package let maxUploads: Int
    package let uploadLease: Duration
    /// `nil` for an automatic redundancy.
    package let defaultReplicas: Int?
    /// Takes precedence over `defaultReplicas`.
    package var defaultErasure: ErasureParameters?
    package var defaultShardByteLimit = PinParameters.defaultShardByteLimit
    package var compressesByDefault = false
    package var refusesWeakerPlacement = false
    package var requiresUniqueNames = true
    /// `nil` without tokens, where only `LocalUsers` are admitted.
    package var fileTokens: (@Sendable () -> [TokenRecord])?
    /// Why the token file's current contents are not in force.
    package var tokenFileFailure: @Sendable () -> String? = { nil }
    /// The numbers of the token file's lines that grant nothing.
    package var tokenLinesWithoutScopes: @Sendable () -> [Int] = { [] }
    /// Host names that clients may use while authentication is disabled.
    package var hostNames: Set<String> = []
    /// Results of `WebOrigin.normalize`.
    package var corsOrigins: Set<String> = []
    package var listing = ListingFormat.json
    /// How far ahead a lock may end.
    package var lockLimit = Duration.seconds(3653 * 86_400)
    /// The longest undo window of a token with a quota; `nil` for no limit.
    package var undoLimit: Duration?
    /// That of a removal without `keep-for`; `nil` deletes immediately.
    package var defaultUndoWindow: Duration?
    package var defaultDraft: String?
    /// Requests per second and client; `nil` for no limit.
    package var requestRate: Int?
    /// Unix time; `nil` without TLS.
    package var certificateExpiry: @Sendable () -> Int? = { nil }
    /// Takes the caller's token and the authority that it used. `nil` without an S3 listener.
    package var s3Credentials: (@Sendable (TokenRecord?, String) -> S3CredentialsDocument)?

    package init(maxUploads: Int, uploadLease: Duration, defaultReplicas: Int?) {
        self.maxUploads = maxUploads
        self.uploadLease = uploadLease
        self.defaultReplicas = defaultReplicas
    }
}

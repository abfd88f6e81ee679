import IngestServer
import S3Server

extension APISettings {
    init(_ configuration: DaemonConfiguration, s3: S3Settings) {
        self.init(
            maxUploads: configuration.maxUploads, uploadLease: configuration.uploadLease,
            defaultReplicas: configuration.copyCount)
        if let tokens = configuration.tokens { fileTokens = { tokens.file.content.tokens } }
        tokenFileFailure = { configuration.tokens?.file.failure }
        tokenLinesWithoutScopes = { configuration.tokens?.file.content.linesWithoutScopes ?? [] }
        defaultErasure = configuration.erasure
        defaultShardByteLimit = configuration.shardByteLimit
        compressesByDefault = configuration.compresses
        refusesWeakerPlacement = configuration.refusesWeakerPlacement
        requiresUniqueNames = configuration.requiresUniqueNames
        if configuration.s3.address != nil { s3Credentials = s3.credentials }
        lockLimit = configuration.lockLimit
        undoLimit = configuration.undoLimit
        defaultUndoWindow = configuration.defaultUndoWindow
        defaultDraft = configuration.defaultDraft
        corsOrigins = configuration.corsOrigins
        listing = configuration.listing
        hostNames = configuration.apiNames
        requestRate = configuration.requestRate
        certificateExpiry = { configuration.certificate?.content.end }
    }
}

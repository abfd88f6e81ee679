openapi: 3.1.0
info:
  title: ingestd
  version: "1"
  summary: Ingests large datasets, splits them into shards and stores each shard on peers with enough free space.
  description: |
    Errors are JSON objects with a stable `type` and a `detail` that describes the problem and how to fix it.
    Lists are newline-delimited JSON with the content type application/json, as in ipfs-cluster.
    If authentication is enabled, send a token as `Authorization: Bearer TOKEN` or as the Basic authentication
    password. An operation requires any one of its listed scopes; `admin` grants access to every operation.
    Without tokens, an operation that lists scopes admits only root, the daemon's user and its group.
    A token that is restricted to datasets sees only those, and gets 403 from operations on the whole cluster.
    The parameter `path` of /add/{name}, /ipfs/{cid} and /entries/{cid} can also follow in the URL, as in
    /add/NAME/PATH. A write honours each condition, checksum and range that it declares, or is refused.
security: []
tags:
  - {name: add, description: Single-request uploads}
  - {name: uploads, description: Resumable uploads}
  - {name: content, description: Content retrieval and receipts}
  - {name: pins, description: Pin management}
  - {name: datasets, description: 'Datasets, versions, tags and retention'}
  - {name: edits, description: Edits of datasets and drafts}
  - {name: shards, description: Shard placement}
  - {name: peers, description: Cluster membership}
  - {name: service, description: Administration and monitoring}

paths:
  /add:
    post:
      tags: [add]
      operationId: add
      summary: Add files and directories, or a CAR file, from a multipart form.
      description: >-
        The response starts when the upload completes. Without a reverse proxy it may start earlier if the request sets
        `progress=true`, or is chunked and sets `stream-channels=true`; a later error is then reported in the last line.
        Only the root's line has `"root": true`. A multipart/mixed part without a
        file name is expanded into the files it contains. An owner's request with the same Idempotency-Key header and query
        is applied at most once, and a repetition returns only the last line, without sizes.
      security: [{token: [ingest]}]
      parameters: &import
        - {name: format, in: query, description: 'tar unpacks a plain, gzip, zstd, xz or bzip2 archive, which is the body or the only file of the form', schema: {enum: [unixfs, car, tar], default: unixfs}}
        - &addMaxExpansion {name: max-expansion, in: query, description: 'With format=tar: refuse an archive that unpacks to more than this many times its size plus 1 GiB; 0 for no limit. Default: 200', schema: {type: integer, minimum: 0}}
        - &addProfile {name: profile, in: query, description: 'Without it, cid-version and cid-options, a new version inherits the CID options that the request omits, except on /api/v0/add', schema: {enum: [unixfs-v0-2015, unixfs-v1-2025]}}
        - {name: name, in: query, description: 'The dataset that gets a new version. Omitted redundancy, allocations, shard size and metadata are those of its policy', schema: {type: string, maxLength: 255}}
        - {name: target, in: query, description: 'Put the upload at this path of the dataset instead of replacing the dataset. Below a path that ends in a slash, each top-level part keeps its name. CID options default to those of the dataset', schema: {type: string}}
        - {name: dataset-id, in: query, description: 'With a target, the id of GET /edits/target. The upload edits that dataset even after a rename, and fails if it was removed', schema: {type: integer}}
        - &ifAbsent {name: if-absent, in: query, description: 'With a target and no draft: fail with 412 if the upload would replace a file with other content', schema: {type: boolean, default: false}}
        - &ifUnchangedSince {name: if-unchanged-since, in: query, description: 'With a target and no draft: fail with 412 if a file that the upload writes has changed since the version with this number', schema: {type: integer, minimum: 0}}
        - &replace {name: replace, in: query, description: 'Permits what otherwise fails with would-replace: a single file in place of a directory, or content replaced by a source without files or by an empty file without a declared length', schema: {type: boolean, default: false}}
        - &draft {name: draft, in: query, description: 'Write to this draft instead of creating a version. An upload also needs a target', schema: {type: string, maxLength: 64}}
        - &temporary {name: temporary, in: query, description: 'If this write creates the draft, the ingest scope can discard it, it expires after api.upload-lease without a write, and its commit fails if its data cannot be read', schema: {type: boolean, default: false}}
        - &draftID {name: draft-id, in: query, description: 'The draft_id of an earlier write. Fail with draft-not-found if that draft has been committed or discarded, or has expired', schema: {type: integer, minimum: 1}}
        - &message {name: message, in: query, description: 'Describes the version, in at most 4096 bytes. Requires a name', schema: {type: string}}
        - &ifVersion {name: if-version, in: query, description: 'Fail with version-conflict unless this version is the newest; 0 requires that there is none', schema: {type: integer, minimum: 0}}
        - &batch {name: batch, in: query, description: Versions with the same value count as one for retention, schema: {type: string, maxLength: 64}}
        - &versionNumber {name: version-number, in: query, description: The number of a version that is copied from another cluster, schema: {type: integer, minimum: 1, maximum: 1099511627776}}
        - &versionCreated {name: version-created, in: query, description: The time of a version that is copied from another cluster, schema: {type: string, format: date-time}}
        - &cidOptions {name: cid-options, in: query, description: 'The import options to record with the version, as a query string. By default those of a request that sends files', schema: {type: string, maxLength: 512}}
        - &addReplication {name: replication, in: query, description: 'Replicas per shard; -1 stores a replica on every peer, and auto lets the cluster choose replicas or an erasure code for its current disks', schema: {oneOf: [{type: integer, minimum: -1, maximum: 1000}, {enum: [auto]}]}}
        - &addReplicationMin {name: replication-min, in: query, schema: {type: integer, minimum: -1, maximum: 1000}}
        - &addReplicationMax {name: replication-max, in: query, schema: {type: integer, minimum: -1, maximum: 1000}}
        - &erasure {name: erasure, in: query, description: 'Data and parity fragments per shard, instead of replicas. The plus need not be escaped', schema: {type: string, examples: ['4+2']}}
        - &erasureMin {name: erasure-min, in: query, description: 'Fragments that a commit requires, from k+1 to k+m (the default)', schema: {type: integer}}
        - &addBase {name: base, in: query, description: 'CID, NAME, NAME@7 or NAME@TAG of a root whose blocks are reused. Requires the read scope or ownership. It may equal name before that dataset exists. With format=car, a CID may be that of a removed version of the caller that can still be restored', schema: {type: string}}
        - &addBaseOwner {name: base-owner, in: query, description: 'Owner of the base name', schema: {type: string}}
        - {name: content-size, in: query, description: 'With format=car: bytes of file content, for listings', schema: {type: integer, minimum: 0}}
        - {name: file-count, in: query, description: 'With format=car: number of files, for listings', schema: {type: integer, minimum: 0}}
        - &compress {name: compress, in: query, description: 'Store shards compressed. It becomes the dataset''s policy, and existing versions are converted in the background. Default: the dataset''s, or the setting cluster.compress', schema: {type: boolean}}
        - &addShardSize {name: shard-size, in: query, description: 'Upper limit on the total block size of a shard, in bytes or with a unit, e.g. 1GiB. Default: the dataset''s, or the setting cluster.shard-size', schema: {type: [integer, string], minimum: 1}}
        - &addUserAllocations {name: user-allocations, in: query, description: 'Comma-separated peer IDs; replicas are stored only on these peers', schema: {type: string}}
        - &addExpireAt {name: expire-at, in: query, schema: {type: string, format: date-time}}
        - &addExpireIn {name: expire-in, in: query, description: 'Pin lifetime from the completion of the upload, e.g. 90min, 72h or 6mo', schema: {type: string}}
        - &addCidVersion {name: cid-version, in: query, schema: {type: integer, minimum: 0, maximum: 1}}
        - &addRawLeaves {name: raw-leaves, in: query, schema: {type: boolean}}
        - &addHash {name: hash, in: query, schema: {type: string, examples: [sha2-256, blake3]}}
        - &addChunker {name: chunker, in: query, schema: {type: string, examples: [size-262144, rabin, buzhash]}}
        - &addLayout {name: layout, in: query, schema: {enum: [balanced, trickle]}}
        - {name: wrap-with-directory, in: query, schema: {type: boolean}}
        - &addInline {name: inline, in: query, schema: {type: boolean}}
        - &addMode {name: mode, in: query, description: 'Permissions to store for every entry. As in Kubo: octal with a leading zero, otherwise decimal', schema: {type: string, examples: ['0644']}}
        - &addPreserveMode {name: preserve-mode, in: query, schema: {type: boolean}}
        - &addPreserveMtime {name: preserve-mtime, in: query, schema: {type: boolean}}
        - {name: stream-channels, in: query, description: 'If false, return a single JSON array when the upload completes', schema: {type: boolean, default: true}}
        - {name: upgrade-cidv0-in-output, in: query, description: Report version 0 CIDs as version 1, schema: {type: boolean, default: false}}
        - {name: progress, in: query, schema: {type: boolean, default: false}}
        - &contentDigest {name: Content-Digest, in: header, description: 'Store nothing unless the body, as it is sent, has this checksum. Repr-Digest, Digest and X-Checksum-ALGORITHM are verified too, also on the parts of a form, and in a trailer that the header Trailer announces (only SHA-256 and MD5)', schema: {type: string}}
        - &contentMD5 {name: Content-MD5, in: header, description: The same with MD5 in base64, schema: {type: string}}
        - &addKey {name: Idempotency-Key, in: header, description: 'Apply the request at most once. A repetition with the same owner, path and query gets the first result, and its body is ignored', schema: {type: string, minLength: 1, maxLength: 256}}
      requestBody: &form
        required: true
        content:
          multipart/form-data:
            schema: {type: object, properties: {file: {type: string, format: binary}}}
          application/x-tar: {schema: {type: string, format: binary}}
      responses:
        "200":
          description: One JSON line per entry. The last line is the root; with a base it also has stored_bytes and reused_bytes, for CARs with several roots other_roots, for a tar with devices or FIFOs skipped_count and skipped (the first 100 paths), for a tar with mode 000 or with symlinks that leave it entry_warning, with compression the object compression (uncompressed_bytes and compressed_bytes of the new blocks), with a name dataset (an AddedVersion), and with a target edit (an Edit). With a target and no draft, its CID is the root of the new version. allocations names peers, and the root also has disks if its last shard is on any. The root has a warning if the data is spread over fewer hosts or zones than usual.
          content: {application/json: {}}
        4XX: &failure
          description: The request was rejected. The body describes the problem and how to fix it.
          headers: &traced {X-Request-Id: {schema: {type: string}}}
          content: &problem
            application/json: {schema: {$ref: '#/components/schemas/Problem'}}
            application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}
        5XX: &unable
          description: The service could not complete the request. The body gives the reason.
          headers: *traced
          content: *problem
  /add/{name}:
    parameters:
      - {name: name, in: path, required: true, description: The dataset, schema: {type: string}}
    post:
      tags: [add]
      operationId: addForm
      summary: Store the files of a form in a directory of a dataset.
      description: >-
        Adds and replaces files, removes none, and creates the dataset if necessary. A new dataset gets the profile
        unixfs-v1-2025, and an existing one keeps its CID options. Blocks of the newest version are not stored again,
        unless the body declares at most 1 MiB. The response starts when the upload has ended.
      security: [{token: [ingest]}]
      parameters:
        - {name: path, in: query, description: 'The directory, with slashes between its components. Default: the root', schema: {type: string}}
        - &pathFormat {name: format, in: query, description: 'tar unpacks a plain or compressed archive into the directory', schema: {enum: [unixfs, tar], default: unixfs}}
        - &noBase {name: no-base, in: query, description: 'Store all blocks, even those that the newest version has', schema: {type: boolean, default: false}}
        - *draft
        - *temporary
        - *draftID
        - *message
        - *ifVersion
        - *ifAbsent
        - *ifUnchangedSince
        - *replace
        - *batch
        - *erasure
        - *erasureMin
        - *compress
        - *addMaxExpansion
        - *addProfile
        - *addReplication
        - *addReplicationMin
        - *addReplicationMax
        - *addBase
        - *addBaseOwner
        - *addShardSize
        - *addUserAllocations
        - *addExpireAt
        - *addExpireIn
        - *addCidVersion
        - *addRawLeaves
        - *addHash
        - *addChunker
        - *addLayout
        - *addInline
        - *addMode
        - *addPreserveMode
        - *addPreserveMtime
        - *contentDigest
        - *contentMD5
        - *addKey
      requestBody: *form
      responses: &summarized
        "200":
          description: The upload is stored.
          headers: {Location: {description: The field url., schema: {type: string}}}
          content: {application/json: {schema: {$ref: '#/components/schemas/AddSummary'}}}
        4XX: *failure
        5XX: *unable
    put:
      tags: [add]
      operationId: addFile
      summary: Store the body as a file of a dataset.
      description: >-
        As POST, for one file or archive. A file without Content-Length may come from a pipe, which cannot be sent twice.
        It waits for an upload slot, and gets no status that clients retry: 424 means that nothing was stored, and 599
        that the outcome is unknown. Never retry such a request with the rest of the pipe.
      security: [{token: [ingest]}]
      parameters:
        - {name: path, in: query, required: true, description: 'The file, with slashes between its components. With format=tar, a directory that ends in a slash, or empty for the root', schema: {type: string}}
        - {name: If-None-Match, in: header, description: 'With *, fail with 412 if the file exists. Not for an archive', schema: {type: string}}
        - {name: If-Match, in: header, description: 'Fail with 412 unless the file has this ETag, which is its CID in quotes. Not for an archive', schema: {type: string}}
        - *pathFormat
        - *noBase
        - *draft
        - *temporary
        - *draftID
        - *message
        - *ifVersion
        - *ifAbsent
        - *ifUnchangedSince
        - *replace
        - *batch
        - *erasure
        - *erasureMin
        - *compress
        - *addMaxExpansion
        - *addProfile
        - *addReplication
        - *addReplicationMin
        - *addReplicationMax
        - *addBase
        - *addBaseOwner
        - *addShardSize
        - *addUserAllocations
        - *addExpireAt
        - *addExpireIn
        - *addCidVersion
        - *addRawLeaves
        - *addHash
        - *addChunker
        - *addLayout
        - *addInline
        - *addMode
        - *addPreserveMode
        - *addPreserveMtime
        - *contentDigest
        - *contentMD5
        - *addKey
      requestBody:
        required: true
        content: {application/octet-stream: {schema: {type: string, format: binary}}}
      responses: *summarized
    get:
      tags: [add]
      operationId: locateUpload
      summary: Redirect to the URL that reads what an upload to this URL stores.
      security: [{token: [read]}]
      parameters:
        - &subpath {name: path, in: query, description: 'A path below the root, with slashes between its components', schema: {type: string}}
        - *draft
      responses:
        "307": {description: 'Location is under /ipfs, or under /drafts for a draft.'}
        4XX: *failure
        5XX: *unable
  /api/v0/add:
    post:
      tags: [add]
      operationId: kuboAdd
      summary: Add files and directories through the Kubo-compatible API.
      security: [{token: [ingest]}]
      requestBody: *form
      responses:
        "200": {description: One JSON line per entry., content: {application/json: {}}}
        4XX: &kuboFailure
          description: An error in Kubo's format.
          content: {application/json: {schema: {$ref: '#/components/schemas/KuboProblem'}}}
        5XX: *kuboFailure
  /api/v0/version:
    post:
      tags: [add]
      operationId: kuboVersion
      summary: Get the compatible Kubo version. Kubo clients request it before adding.
      security: [{token: [read, ingest]}]
      responses:
        "200":
          description: The version.
          content: {application/json: {schema: {type: object, required: [Version], properties: {Version: {type: string}}}}}
        4XX: *kuboFailure
  /api/v0/cat:
    post:
      tags: [content]
      operationId: kuboCat
      summary: Read files.
      security: [{token: [read]}]
      parameters:
        - {name: arg, in: query, required: true, description: 'CID[/path] or /ipfs/CID[/path]', schema: {type: string}}
      responses:
        "200":
          description: Kubo's output. docs/ipfs/gateway.md lists the options.
          content: {'*/*': {}}
        4XX: *kuboFailure
        5XX: *kuboFailure
  /api/v0/ls:
    post:
      tags: [content]
      operationId: kuboLs
      summary: List directories.
      security: [{token: [read]}]
      parameters:
        - {name: arg, in: query, required: true, description: 'CID[/path] or /ipfs/CID[/path]', schema: {type: string}}
      responses:
        "200":
          description: Kubo's output. docs/ipfs/gateway.md lists the options.
          content: {'*/*': {}}
        4XX: *kuboFailure
        5XX: *kuboFailure
  /api/v0/get:
    post:
      tags: [content]
      operationId: kuboGet
      summary: Download a tree as tar.
      security: [{token: [read]}]
      parameters:
        - {name: arg, in: query, required: true, description: 'CID[/path] or /ipfs/CID[/path]', schema: {type: string}}
      responses:
        "200":
          description: Kubo's output. docs/ipfs/gateway.md lists the options.
          content: {'*/*': {}}
        4XX: *kuboFailure
        5XX: *kuboFailure
  /api/v0/dag/export:
    post:
      tags: [content]
      operationId: kuboDagExport
      summary: Export a DAG as a CAR.
      security: [{token: [read]}]
      parameters:
        - {name: arg, in: query, required: true, description: 'CID[/path] or /ipfs/CID[/path]', schema: {type: string}}
      responses:
        "200":
          description: Kubo's output. docs/ipfs/gateway.md lists the options.
          content: {'*/*': {}}
        4XX: *kuboFailure
        5XX: *kuboFailure
  /api/v0/block/get:
    post:
      tags: [content]
      operationId: kuboBlockGet
      summary: Read a block.
      security: [{token: [read]}]
      parameters:
        - {name: arg, in: query, required: true, description: 'CID[/path] or /ipfs/CID[/path]', schema: {type: string}}
      responses:
        "200":
          description: Kubo's output. docs/ipfs/gateway.md lists the options.
          content: {'*/*': {}}
        4XX: *kuboFailure
        5XX: *kuboFailure
  /api/v0/block/stat:
    post:
      tags: [content]
      operationId: kuboBlockStat
      summary: Get the size of a block.
      security: [{token: [read]}]
      parameters:
        - {name: arg, in: query, required: true, description: 'CID[/path] or /ipfs/CID[/path]', schema: {type: string}}
      responses:
        "200":
          description: Kubo's output. docs/ipfs/gateway.md lists the options.
          content: {'*/*': {}}
        4XX: *kuboFailure
        5XX: *kuboFailure
  /api/v0/dag/import:
    post:
      tags: [add]
      operationId: kuboDagImport
      summary: Import CAR files and pin their roots. Accepts the pin options of /add.
      security: [{token: [ingest]}]
      parameters:
        - {name: stats, in: query, description: 'Also report the block count and size', schema: {type: boolean}}
      requestBody: *form
      responses:
        "200":
          description: One Root line per root.
          content: {application/json: {}}
        4XX: *kuboFailure
        5XX: *kuboFailure
  /routing/v1/providers/{cid}:
    parameters: [{name: cid, in: path, required: true, schema: {type: string}}]
    get:
      tags: [content]
      operationId: providers
      summary: Delegated routing. Names this peer as the provider of stored content.
      security: [{token: [read]}]
      parameters:
        - {name: filter-protocols, in: query, description: 'Comma-separated transfer protocols', schema: {type: string}}
        - {name: filter-addrs, in: query, description: 'Comma-separated address protocols', schema: {type: string}}
      responses:
        "200":
          description: The providers; none if the CID is not stored.
          content: {application/json: {schema: {type: object, required: [Providers]}}, application/x-ndjson: {}}
        4XX: *failure
        5XX: *unable
  /routing/v1/peers/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}}]
    get:
      tags: [content]
      operationId: findPeer
      summary: Delegated routing. Peer routing is not implemented, so the status is always 501.
      security: [{token: [read]}]
      responses: {4XX: *failure, 5XX: *unable}
  /routing/v1/ipns/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}}]
    get:
      tags: [content]
      operationId: getIPNS
      summary: Delegated routing. IPNS is not implemented, so the status is always 501.
      security: [{token: [read]}]
      responses: {4XX: *failure, 5XX: *unable}
    put:
      tags: [content]
      operationId: putIPNS
      summary: Delegated routing. IPNS is not implemented, so the status is always 501.
      security: [{token: [read]}]
      responses: {4XX: *failure, 5XX: *unable}

  /uploads:
    get:
      tags: [uploads]
      operationId: uploads
      summary: List open uploads. A token without the read scope sees only its own.
      security: [{token: [read, ingest]}]
      responses:
        "200": &lines {description: One JSON object per line., content: {application/json: {}}}
        4XX: *failure
        5XX: *unable
    post:
      tags: [uploads]
      operationId: openUpload
      summary: Create a resumable upload, optionally with initial data.
      description: >-
        Implements the IETF draft "Resumable Uploads for HTTP" and tus 1.0. Accepts the query parameters of /add, except that
        `format` is raw, multipart, car, or tar for an uncompressed archive to unpack. Checksums and conditions in headers
        are refused; use Upload-Root and if-version.
      security: [{token: [ingest]}]
      parameters:
        - {name: format, in: query, schema: {enum: [raw, multipart, car, tar], default: raw}}
        - {name: filename, in: query, schema: {type: string}}
        - {name: Upload-Length, in: header, schema: {type: integer, minimum: 0}}
        - {name: Upload-Complete, in: header, description: '?1 if the body contains the entire upload', schema: {enum: ['?0', '?1']}}
        - {name: Upload-Lease, in: header, description: 'Seconds of inactivity before the upload expires; can only shorten the configured lease', schema: {type: integer, minimum: 1}}
        - {name: Upload-Continues, in: header, description: 'ID of an upload of the same owner. The new upload ends it and takes over its sealed shards, so that their blocks are not stored again', schema: {type: string}}
        - {name: Upload-Dataset, in: header, description: 'The id of GET /catalog/NAME. The upload writes to that dataset even after a rename, and fails if it was removed. POST /add takes it too', schema: {type: integer, minimum: 1}}
        - {name: Upload-New-Terms, in: header, description: 'An upload that joins or continues one with the same name inherits its dataset, its policy and its admission. With ?1, it takes only the shards', schema: {enum: ['?0', '?1']}}
        - {name: Upload-Piped, in: header, description: '?1 if the content comes from a pipe, so that a length of zero is not deliberate. POST /add takes it too', schema: {enum: ['?0', '?1']}}
        - {name: Upload-Holds-Base, in: header, description: '?1 opens an upload that cannot be completed, and keeps its base for the upload that continues it, even if that version is deleted. It requires format=car and base', schema: {enum: ['?0', '?1']}}
        - {name: Upload-Blocks, in: header, description: 'About how many blocks the streams of this upload will send. Upload-Warning in the response says if the server lacks the scratch space to commit them', schema: {type: integer, minimum: 0}}
        - {name: Upload-Repeatable, in: header, description: '?1 declares that the client of a stream can send its blocks again. The server then writes no spool, and a fault can end the stream with only its sealed shards, although it has acknowledged more', schema: {enum: ['?0', '?1']}}
        - {name: Upload-Joins, in: header, description: 'ID of an open upload of the same owner. The new upload is a stream of it, and takes a CAR without a root. Completing a stream seals its shards, which the upload that continues the joined one takes over', schema: {type: string}}
        - {name: Idempotency-Key, in: header, description: Repeating a request with the same key and token returns the same upload, schema: {type: string, minLength: 1, maxLength: 256}}
      requestBody: {content: {application/octet-stream: {schema: {type: string, format: binary}}}}
      responses:
        "200": {description: 'The request contained the entire upload, which is now committed.', content: {application/json: {}}}
        "201":
          description: The upload was created.
          headers:
            Upload-Warning: {description: Present if a body of Upload-Length may get a weaker placement for lack of space., schema: {type: string}}
            Location: {schema: {type: string}}
            Upload-Offset: {schema: {type: integer}}
        4XX: *failure
        5XX: *unable
    options:
      tags: [uploads]
      operationId: uploadLimits
      summary: Get upload limits and supported tus extensions.
      security: [{token: [read, ingest]}]
      responses:
        "204": {description: 'See the Upload-Limit and Tus-* headers. Upload-Streams has the most streams that one client should send to this peer.'}
        4XX: *failure
  /uploads/{id}/blocks:
    parameters: [{name: id, in: path, required: true, schema: {type: string, examples: [0123456789abcdef0123456789abcdef]}}]
    get:
      tags: [uploads]
      operationId: sealedBlocks
      summary: List the blocks in the sealed shards of one of the caller's open uploads.
      description: >-
        A CAR that continues the upload (see Upload-Continues) may omit the listed leaves. It must contain every
        directory, symlink and inner file node that is not in its base. Shards whose peers are down are not listed; the
        header Upload-Offline-Bytes has their size.
      security: [{token: [ingest]}]
      parameters:
        - {name: by-shard, in: query, description: 'Each key is followed by a big-endian size of 4 bytes, and the key of a shard with the size 0 precedes its blocks', schema: {type: boolean}}
      responses:
        "200": {description: 'Multihash keys of 32 bytes each, in no particular order.', content: {application/octet-stream: {schema: {type: string, format: binary}}, application/vnd.ingestd.shard-listing: {}}}
        4XX: *failure
        5XX: *unable
    post:
      tags: [uploads]
      operationId: releaseShards
      summary: Release sealed shards that the upload no longer needs.
      description: >-
        The body has up to 1,000 shard keys from by-shard. Afterwards, the upload and its streams accept no data, and
        can only be continued or aborted.
      security: [{token: [ingest]}]
      requestBody: {content: {application/octet-stream: {schema: {type: string, format: binary}}}}
      responses:
        "204": {description: The shards are released.}
        4XX: *failure
        5XX: *unable
  /uploads/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string, examples: [0123456789abcdef0123456789abcdef]}}]
    get:
      tags: [uploads]
      operationId: upload
      summary: Get the progress or result of an upload.
      security: [{token: [read, ingest]}]
      parameters:
        - {name: Upload-Renew, in: header, description: '?1 restarts the lease, if the token may continue the upload. Upload-Limit then has the lease', schema: {enum: ['?0', '?1']}}
      responses:
        "200":
          description: The upload status.
          content: {application/json: {schema: {$ref: '#/components/schemas/Upload'}}}
        4XX: *failure
        5XX: *unable
    head:
      tags: [uploads]
      operationId: uploadOffset
      summary: Get the offset at which to resume. Interrupts any append request in progress.
      security: [{token: [ingest]}]
      responses:
        "200": {description: See the Upload-Offset header.}
        4XX: {description: The same status codes as GET.}
        5XX: {description: The same status codes as GET.}
    patch:
      tags: [uploads]
      operationId: appendToUpload
      summary: Append data to an upload at its current offset.
      security: [{token: [ingest]}]
      parameters:
        - {name: Upload-Offset, in: header, required: true, schema: {type: integer, minimum: 0}}
        - {name: Upload-Complete, in: header, schema: {enum: ['?0', '?1']}}
        - {name: Upload-Root, in: header, description: 'Expected root CID, sent with the final request. A mismatch returns 409 and pins nothing', schema: {type: string}}
      requestBody:
        content: {application/partial-upload: {schema: {type: string, format: binary}}}
      responses:
        "200": {description: The upload is committed. The body contains the root., content: {application/json: {}}}
        "204": {description: The data was stored. Upload-Offset contains the new offset.}
        4XX: *failure
        5XX: *unable
    delete:
      tags: [uploads]
      operationId: abortUpload
      summary: Abort an upload.
      security: [{token: [ingest]}]
      responses:
        "204": {description: The upload was aborted.}
        4XX: *failure
        5XX: *unable
    options:
      tags: [uploads]
      operationId: uploadLimitsOfOne
      summary: Get upload limits, like OPTIONS /uploads.
      security: [{token: [read, ingest]}]
      responses:
        "204": {description: 'See the Upload-Limit and Tus-* headers.'}
        4XX: *failure

  /ipfs/{cid}:
    parameters: &cid
      - name: cid
        in: path
        required: true
        description: A CID, a dataset name for its newest version, NAME@7 or NAME@TAG.
        schema: {type: string, examples: [bafkreifzjut3te7nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e]}
      - &owner {name: owner, in: query, description: 'Owner of the pin name: a token ID, a token name or none', schema: {type: string}}
    get:
      tags: [content]
      operationId: content
      summary: Retrieve content by CID (trustless gateway). Every block is verified before it is sent.
      security: [{token: [read]}]
      parameters:
        - *subpath
        - {name: format, in: query, description: 'If omitted, return the file content or the directory listing', schema: {enum: [raw, car, tar, dag-cbor, dag-json]}}
        - {name: root, in: query, description: 'A pinned root that contains the CID; its index saves a search', schema: {type: string}}
        - {name: list-depth, in: query, description: 'Levels of directories in a JSON listing (an ingestd extension). Entries of a subdirectory have its path in parent, and follow only if its own line has listed', schema: {type: integer, minimum: 1, default: 1}}
        - {name: dag-scope, in: query, schema: {enum: [block, entity, all], default: all}}
        - {name: entity-bytes, in: query, description: 'Inclusive range FROM:TO. Negative offsets count from the end of the file; * means the end', schema: {type: string, examples: ['0:1023', '-1024:*']}}
        - {name: car-dups, in: query, schema: {enum: ['y', 'n'], default: 'n'}}
        - {name: car-order, in: query, schema: {enum: [dfs, unk], default: dfs}}
        - {name: car-version, in: query, schema: {enum: ['1'], default: '1'}}
        - {name: strict, in: query, description: 'If true, read only the shards of the pinned root, even if another root has the same blocks (an ingestd extension). The from parameter overrides it', schema: {type: boolean}}
        - {name: layout, in: query, description: 'With strict, read only the shards of the shard table that has this cluster_dag, while it exists', schema: {type: string}}
        - {name: from, in: query, description: 'Read only the replicas on the peer with this ID, to verify them (an ingestd extension)', schema: {type: string}}
        - {name: filename, in: query, schema: {type: string}}
        - {name: download, in: query, description: 'If true, browsers save the file instead of displaying it', schema: {type: boolean}}
        - {name: Range, in: header, schema: {type: string, examples: [bytes=0-1023]}}
        - {name: If-Match, in: header, schema: {type: string}}
        - {name: If-None-Match, in: header, schema: {type: string}}
      responses:
        "200": &bytes
          description: The requested content. A directory is listed as JSON lines, or as HTML if Accept selects that.
          headers:
            ETag: {schema: {type: string}}
            X-Dataset-Version: {description: The version that a name was resolved to, schema: {type: integer}}
          content: {application/octet-stream: {schema: {type: string, format: binary}}, '*/*': {}}
        "206": *bytes
        "301": {description: The URL of an HTML listing must end in a slash.}
        "304": {description: Not modified.}
        4XX: *failure
        5XX: *unable
  /blocks:
    post:
      tags: [content]
      operationId: blocks
      summary: Retrieve up to 4,096 blocks, under the same access rules as single blocks. It changes nothing.
      security: [{token: [read]}]
      parameters:
        - {name: root, in: query, description: 'Pinned roots that contain the blocks; their indexes save a search', schema: {type: array, maxItems: 2, items: {type: string}}}
      requestBody:
        description: >-
          For each block, one byte and the binary CID. The byte selects what is sent if the block is a UnixFS file or
          symlink without links: 0 all of it, 1 its first 16 bytes, 2 nothing.
        content: {application/octet-stream: {}}
      responses:
        "200":
          description: >-
            For the first blocks of the list, in order: one byte, a varint length, and so many bytes. The byte is 1 for
            a complete block, 2 for an abbreviated one, and 0 for one that was not read, whose cause GET /ipfs/{cid}
            reports. The response ends before its blocks exceed 2 MiB, or after 10 s, but it covers at least one.
            Request the rest again.
          content: {application/octet-stream: {}}
        4XX: *failure
        5XX: *unable
  /receipts/{cid}:
    parameters: *cid
    get:
      tags: [content]
      operationId: receipt
      summary: Get the signed storage receipt for a root. `ingest-cli receipt verify` checks it offline.
      security: [{token: [read]}]
      parameters:
        - {name: dataset, in: query, description: 'With version: name this version of the root in the receipt', schema: {type: string}}
        - {name: version, in: query, schema: {type: integer, minimum: 1}}
      responses:
        "200": {description: The receipt., content: {text/plain: {}}}
        4XX: *failure
        5XX: *unable

  /pins:
    get:
      tags: [pins]
      operationId: pins
      summary: List pinned roots with their status on each peer.
      security: [{token: [read]}]
      parameters: &page
        - {name: name, in: query, description: 'List the versions with this name, newest first', schema: {type: string}}
        - *owner
        - {name: own, in: query, description: List only the live pins of the token's owner, schema: {type: boolean}}
        - {name: filter, in: query, description: 'Comma-separated pin types: all, pin, meta-pin, clusterdag-pin, shard-pin. /pins also filters by status: error, cluster_error, pin_error', schema: {type: string}}
        - {name: limit, in: query, description: Page size. By default the entire list is streamed, schema: {type: integer, minimum: 1, maximum: 100000}}
        - {name: after, in: query, description: Pagination cursor from the X-Next-After response header, schema: {type: string}}
      responses: {"200": *lines, 4XX: *failure, 5XX: *unable}
  /pins/{cid}:
    parameters: *cid
    get:
      tags: [pins]
      operationId: pin
      summary: Get a pin and its status on each peer.
      security: [{token: [read]}]
      responses:
        "200": &info
          description: The pin.
          content: {application/json: {schema: {$ref: '#/components/schemas/PinInfo'}}}
        4XX: *failure
        5XX: *unable
    post:
      tags: [pins]
      operationId: addPin
      summary: Update a pin, restore a removed root that is still retained, or fetch a DAG.
      description: >-
        With update=true, the given options and meta-KEY=VALUE entries replace those of the pin. Otherwise they must
        match the pin, and the X-Pin-Restored response header reports whether a removal was undone. Shards are
        converted in the background to a new erasure code, or back to replicas if a replication factor is given.
        A name addresses one version. A CID addresses the caller's claims on the root, and an admin's update all of them.
      security: [{token: [ingest]}, {token: [manage]}]
      parameters:
        - {name: fetch, in: query, description: 'Queue a job that fetches the DAG from pin.sources and pins it', schema: {type: boolean, default: false}}
        - {name: base, in: query, description: 'With fetch=true: CID or name of a root whose blocks are reused', schema: {type: string}}
        - {name: source, in: query, description: 'With fetch=true: NAME@NUMBER of a version with this root, whose attributes the new version takes', schema: {type: string}}
        - {name: source-owner, in: query, description: 'The owner ID of source, if several have that name', schema: {type: string}}
        - {name: rollback, in: query, description: 'With a source in the same dataset: restore its attributes even if no version is added', schema: {type: boolean, default: false}}
        - *message
        - *ifVersion
        - *batch
        - *versionNumber
        - *versionCreated
        - *cidOptions
        - {name: update, in: query, schema: {type: boolean, default: false}}
        - {name: name, in: query, schema: {type: string, maxLength: 255}}
        - *addReplication
        - {name: replication-min, in: query, schema: {type: integer, minimum: -1, maximum: 1000}}
        - {name: replication-max, in: query, schema: {type: integer, minimum: -1, maximum: 1000}}
        - {name: user-allocations, in: query, description: Comma-separated peer IDs, schema: {type: string}}
        - {name: expire-at, in: query, schema: {type: string, format: date-time}}
        - {name: expire-in, in: query, description: 'Lifetime from now, e.g. 7d', schema: {type: string}}
        - *erasure
        - *erasureMin
        - {name: unset, in: query, description: 'Options to clear: name, expiry, user-allocations, origins or meta-KEY', schema: {type: array, items: {type: string}}}
      responses:
        "202":
          description: The fetch job. Location has its URL.
          content: {application/json: {schema: {$ref: '#/components/schemas/Fetch'}}}
        "200": &pin
          description: The pin.
          content: {application/json: {schema: {$ref: '#/components/schemas/Pin'}}}
        4XX: *failure
        5XX: *unable
    delete:
      tags: [pins]
      operationId: removePin
      summary: Remove a version by name, or the claims on a root by CID.
      description: >-
        By CID an admin reaches all claims, and a manage token those of its owner. The X-Pin-Claims response header
        has their number, and the field claims lists them. A root and its shards are deleted with the last claim.
      security: [{token: [manage]}]
      parameters:
        - &keepFor {name: keep-for, in: query, description: 'How long the removal can be undone, e.g. 24h, or none to delete immediately. Default: the setting api.keep-for, which is 24h', schema: {type: string}}
        - &removeAll {name: all, in: query, description: 'Permits a CID that is the root of several datasets or plain pins, or with keep-for=none of a live version and another one. Otherwise the response is 409 and lists them', schema: {type: boolean, default: false}}
        - {name: If-Match, in: header, description: 'A version number in quotes. If the name means another version, the response is 409 version-conflict', schema: {type: string}}
      responses: {"200": *pin, 4XX: *failure, 5XX: *unable}
  /removed-pins/{cid}:
    parameters: *cid
    delete:
      tags: [pins]
      operationId: deleteRemovedPin
      summary: Permanently delete the removed claims on a root. Live claims stay.
      security: [{token: [manage]}]
      parameters: [*removeAll]
      responses: {"200": *pin, 4XX: *failure, 5XX: *unable}
  /pins/{cid}/recover:
    parameters: *cid
    post:
      tags: [pins]
      operationId: recoverPin
      summary: Make this peer retry repairs immediately, and get the status of a pin.
      security: [{token: [ingest]}]
      responses: {"200": *info, 4XX: *failure, 5XX: *unable}
  /allocations:
    get:
      tags: [pins]
      operationId: allocations
      summary: List pins of all types with their allocated peers.
      security: [{token: [read]}]
      parameters: *page
      responses: {"200": *lines, 4XX: *failure, 5XX: *unable}
  /allocations/{cid}:
    parameters: *cid
    get:
      tags: [pins]
      operationId: allocation
      summary: Get a pin and its allocated peers.
      security: [{token: [read]}]
      responses: {"200": *pin, 4XX: *failure, 5XX: *unable}
  /allocations/{cid}/claims:
    parameters: *cid
    get:
      tags: [pins]
      operationId: claims
      summary: List the versions and plain pins with a root, or preview a removal.
      description: One Claim on each line, including removed ones. A token gets only those that it may see.
      security: [{token: [read, manage]}]
      parameters:
        - {name: removal, in: query, description: 'Lists only what a removal would take: DELETE /pins with an undo window, without one, or DELETE /removed-pins', schema: {enum: [undoable, immediate, removed]}}
        - *removeAll
      responses: {"200": *lines, 4XX: *failure, 5XX: *unable}
  /pinning/pins:
    get:
      tags: [pins]
      operationId: pinningList
      summary: List pins (Pinning Service API).
      security: [{token: [read, ingest]}]
      parameters:
        - {name: cid, in: query, schema: {type: string}}
        - {name: name, in: query, schema: {type: string}}
        - {name: match, in: query, schema: {type: string}}
        - {name: status, in: query, schema: {type: string}}
        - {name: before, in: query, schema: {type: string}}
        - {name: after, in: query, schema: {type: string}}
        - {name: meta, in: query, schema: {type: string}}
        - {name: limit, in: query, schema: {type: string}}
      responses:
        "200": {description: A PinResults object., content: {application/json: {}}}
        4XX: &pinningFailure {description: A Failure object., content: {application/json: {schema: {type: object, required: [error]}}}}
        5XX: *pinningFailure
    post:
      tags: [pins]
      operationId: pinningAdd
      summary: Queue a pin request.
      security: [{token: [ingest]}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [cid], properties: {cid: {type: string}, name: {type: string}, origins: {type: array, items: {type: string}}, meta: {type: object, additionalProperties: {type: string}}}}}}}
      responses:
        "202": {description: A PinStatus object., content: {application/json: {}}}
        4XX: *pinningFailure
        5XX: *pinningFailure

  /pinning/pins/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}}]
    get:
      tags: [pins]
      operationId: pinningStatus
      summary: Get the status of a pin request.
      security: [{token: [read, ingest]}]
      responses:
        "200": {description: A PinStatus object., content: {application/json: {}}}
        4XX: *pinningFailure
        5XX: *pinningFailure
    post:
      tags: [pins]
      operationId: pinningReplace
      summary: Pin another CID, then remove this pin. With manage, the token also needs ingest.
      security: [{token: [admin]}, {token: [manage]}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [cid], properties: {cid: {type: string}, name: {type: string}, origins: {type: array, items: {type: string}}, meta: {type: object, additionalProperties: {type: string}}}}}}}
      responses:
        "202": {description: A PinStatus object., content: {application/json: {}}}
        4XX: *pinningFailure
        5XX: *pinningFailure
    delete:
      tags: [pins]
      operationId: pinningRemove
      summary: Cancel a request. Removing its pin requires admin or manage.
      security: [{token: [ingest]}, {token: [manage]}]
      parameters: [*removeAll]
      responses:
        "202": {description: Removed.}
        4XX: *pinningFailure
        5XX: *pinningFailure

  /api/v0/pin/add:
    post:
      tags: [pins]
      operationId: kuboPinAdd
      summary: Fetch and pin DAGs.
      security: [{token: [ingest]}]
      parameters:
        - {name: arg, in: query, schema: {type: string}}
        - {name: name, in: query, schema: {type: string}}
      responses:
        "200": {description: Kubo's output., content: {application/json: {}}}
        4XX: *kuboFailure
        5XX: *kuboFailure

  /api/v0/pin/rm:
    post:
      tags: [pins]
      operationId: kuboPinRemove
      summary: Remove the caller's pins, restorable for 24 hours.
      security: [{token: [admin]}, {token: [manage]}]
      parameters:
        - *removeAll
        - {name: arg, in: query, schema: {type: string}}
      responses:
        "200": {description: Kubo's output., content: {application/json: {}}}
        4XX: *kuboFailure
        5XX: *kuboFailure

  /api/v0/pin/ls:
    post:
      tags: [pins]
      operationId: kuboPinList
      summary: List pinned roots.
      security: [{token: [read]}]
      parameters:
        - {name: arg, in: query, schema: {type: string}}
        - {name: type, in: query, schema: {type: string}}
        - {name: name, in: query, schema: {type: string}}
        - {name: names, in: query, schema: {type: string}}
        - {name: stream, in: query, schema: {type: string}}
      responses:
        "200": {description: Kubo's output., content: {application/json: {}}}
        4XX: *kuboFailure
        5XX: *kuboFailure

  /api/v0/pin/update:
    post:
      tags: [pins]
      operationId: kuboPinUpdate
      summary: Pin the second arg with the options of the first.
      security: [{token: [ingest]}]
      parameters:
        - {name: arg, in: query, schema: {type: string}}
        - {name: unpin, in: query, schema: {type: string}}
      responses:
        "200": {description: Kubo's output., content: {application/json: {}}}
        4XX: *kuboFailure
        5XX: *kuboFailure

  /api/v0/repo/stat:
    post:
      tags: [pins]
      operationId: kuboRepoStat
      summary: Get the used space and capacity of the cluster.
      security: [{token: [read]}]
      responses:
        "200": {description: Kubo's output., content: {application/json: {}}}
        4XX: *kuboFailure
        5XX: *kuboFailure

  /api/v0/id:
    post:
      tags: [pins]
      operationId: kuboID
      summary: Get the identity of this peer.
      security: [{token: [read]}]
      responses:
        "200": {description: Kubo's output., content: {application/json: {}}}
        4XX: *kuboFailure
        5XX: *kuboFailure

  /fetches:
    get:
      tags: [pins]
      operationId: fetches
      summary: List this peer's fetch jobs. Without the read scope, only those of the token.
      security: [{token: [read, ingest]}]
      responses:
        "200":
          description: One Fetch per line, oldest first.
          content: {application/json: {}}
        4XX: *failure
        5XX: *unable
  /fetches/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}}]
    get:
      tags: [pins]
      operationId: fetch
      summary: Get the progress of a fetch job.
      security: [{token: [read, ingest]}]
      responses:
        "200":
          description: The job.
          content: {application/json: {schema: {$ref: '#/components/schemas/Fetch'}}}
        4XX: *failure
        5XX: *unable
    delete:
      tags: [pins]
      operationId: cancelFetch
      summary: Cancel a fetch job. Requires its owner or an admin.
      security: [{token: [ingest]}]
      responses:
        "200":
          description: The job.
          content: {application/json: {schema: {$ref: '#/components/schemas/Fetch'}}}
        4XX: *failure
        5XX: *unable
  /datasets:
    get:
      tags: [pins]
      operationId: datasets
      summary: List pinned roots with their sizes, redundancy and health. Without the read scope, only those that the token owns.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      parameters:
        - {name: name, in: query, description: 'List the versions with this name, newest first', schema: {type: string}}
        - *owner
        - {name: limit, in: query, description: 'Page size', schema: {type: integer, minimum: 1, maximum: 1000}}
        - {name: after, in: query, description: 'Pagination cursor from the X-Next-After response header', schema: {type: string}}
      responses:
        "200":
          description: One Dataset per line.
          content: {application/json: {}}
        4XX: *failure
        5XX: *unable
  /datasets/{cid}:
    parameters: *cid
    get:
      tags: [pins]
      operationId: dataset
      summary: Get the sizes, redundancy and health of a root.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      parameters:
        - &without {name: without, in: query, description: 'Comma-separated peers, hosts, disks or zones to treat as failed. A peer is an ID or a name and includes its disks. A disk is an ID, PEER:PATH or a unique path', schema: {type: string}}
      responses:
        "200":
          description: The dataset.
          content: {application/json: {schema: {$ref: '#/components/schemas/Dataset'}}}
        4XX: *failure
        5XX: *unable
  /resolve:
    get:
      tags: [datasets]
      operationId: resolve
      summary: Resolve a CID, NAME, NAME@7, NAME@TAG or NAME@latest to a root.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      parameters:
        - {name: ref, in: query, required: true, schema: {type: string}}
        - *owner
        - {name: path, in: query, description: 'The reference may end in a path below the root', schema: {type: boolean, default: false}}
        - {name: scope, in: query, description: 'Whether removed versions count', schema: {enum: [pinned, removed-first, any], default: pinned}}
      responses:
        "200":
          description: The meaning of the reference.
          content: {application/json: {schema: {$ref: '#/components/schemas/Resolution'}}}
        4XX: *failure
        5XX: *unable
  /catalog:
    get:
      tags: [datasets]
      operationId: catalog
      summary: List the datasets that the token may see, by name.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      parameters:
        - *owner
        - {name: removed, in: query, description: 'List the datasets that have restorable versions or no live one', schema: {type: boolean, default: false}}
        - &usage {name: usage, in: query, description: 'Include what each dataset stores', schema: {type: boolean, default: false}}
        - &catalogLimit {name: limit, in: query, description: 'Page size', schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}}
        - &catalogAfter {name: after, in: query, description: 'Pagination cursor from the X-Next-After response header', schema: {type: string}}
      responses:
        "200":
          description: One CatalogEntry per line.
          content: {application/json: {}}
        4XX: *failure
        5XX: *unable
  /catalog/{name}:
    parameters: &datasetName
      - &datasetSegment {name: name, in: path, required: true, description: 'The dataset name as one percent-encoded segment', schema: {type: string}}
      - *owner
    get:
      tags: [datasets]
      operationId: catalogEntry
      summary: Get a dataset with its policy, tags and newest version.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      parameters:
        - {name: own, in: query, description: 'Consider only the dataset of the caller', schema: {type: boolean, default: false}}
        - *usage
      responses:
        "200": &catalogEntry
          description: The dataset.
          content: {application/json: {schema: {$ref: '#/components/schemas/CatalogEntry'}}}
        4XX: *failure
        5XX: *unable
    post:
      tags: [datasets]
      operationId: setDatasetPolicy
      summary: Change the policy of a dataset and apply it to all versions.
      description: >-
        Omitted options keep their values, and a count of 0 turns a retention rule off. meta-KEY=VALUE sets metadata.
        Changing retention requires the manage scope.
      security: [{token: [ingest]}, {token: [manage]}]
      parameters:
        - *addReplication
        - {name: replication-min, in: query, schema: {type: integer, minimum: -1, maximum: 1000}}
        - {name: replication-max, in: query, schema: {type: integer, minimum: -1, maximum: 1000}}
        - *erasure
        - *erasureMin
        - {name: user-allocations, in: query, description: 'Comma-separated peer IDs', schema: {type: string}}
        - *compress
        - {name: shard-size, in: query, description: 'For later versions; 0 stores a single shard', schema: {type: [integer, string], minimum: 0}}
        - {name: unset, in: query, description: 'Options to clear: user-allocations or meta-KEY', schema: {type: array, items: {type: string}}}
        - &keepLast {name: keep-last, in: query, description: 'Keep this many of the newest versions', schema: {type: integer, minimum: 0}}
        - &keepWithin {name: keep-within, in: query, description: 'Keep all versions of this time before the newest one, such as 90min, 12h, 30d, 6mo or 1y, or 0. The unit m is refused', schema: {type: string}}
        - &keepHourly {name: keep-hourly, in: query, description: 'Keep the newest version of this many hours that have one', schema: {type: integer, minimum: 0}}
        - &keepDaily {name: keep-daily, in: query, description: 'Keep the newest version of this many days that have one', schema: {type: integer, minimum: 0}}
        - &keepWeekly {name: keep-weekly, in: query, description: 'Likewise for weeks', schema: {type: integer, minimum: 0}}
        - &keepMonthly {name: keep-monthly, in: query, description: 'Likewise for months', schema: {type: integer, minimum: 0}}
        - {name: keep-for, in: query, description: 'How long a pruned version can be restored, such as 1h, or default. Requires manage', schema: {type: string}}
        - {name: lock-for, in: query, description: 'Lock each new version for this long, such as 30d, or off. Requires manage', schema: {type: string}}
        - {name: auto-commit, in: query, description: 'Commit the S3 draft after this long without a write and at the latest after six such periods, such as 10m (at least 1s), or off', schema: {type: string}}
        - {name: retention, in: query, description: 'Remove all retention rules', schema: {enum: ['off']}}
      responses: {"200": *catalogEntry, 4XX: *failure, 5XX: *unable}
    delete:
      tags: [datasets]
      operationId: removeDataset
      summary: Remove a dataset with all its versions.
      security: [{token: [manage]}]
      parameters:
        - *keepFor
        - *ifVersion
        - {name: If-Match, in: header, description: 'dataset/CREATED/LAST_VERSION in quotes, with those fields of the dataset. If one of them differs, the response is 409 version-conflict', schema: {type: string}}
      responses:
        "200": &catalogVersions
          description: One CatalogVersion per line, newest first.
          content: {application/json: {}}
        4XX: *failure
        5XX: *unable
  /catalog/{name}/rename:
    parameters: *datasetName
    post:
      tags: [datasets]
      operationId: renameDataset
      summary: Rename a dataset.
      security: [{token: [ingest]}, {token: [manage]}]
      parameters:
        - {name: to, in: query, required: true, schema: {type: string, maxLength: 255}}
      responses: {"200": *catalogEntry, 4XX: *failure, 5XX: *unable}
  /catalog/{name}/transfer:
    parameters: *datasetName
    post:
      tags: [datasets]
      operationId: transferDataset
      summary: Give a dataset to another owner.
      security: [{token: [admin]}]
      parameters:
        - {name: to, in: query, required: true, description: 'The name or ID of the owner', schema: {type: string}}
      responses: {"200": *catalogEntry, 4XX: *failure, 5XX: *unable}
  /catalog/{name}/restore:
    parameters: *datasetName
    post:
      tags: [datasets]
      operationId: restoreDataset
      summary: Undo the last removal in a dataset, such as a whole prune.
      security: [{token: [ingest]}, {token: [manage]}]
      responses: {"200": *catalogVersions, 4XX: *failure, 5XX: *unable}
  /catalog/{name}/permissions:
    parameters: *datasetName
    get:
      tags: [datasets]
      operationId: datasetPermissions
      summary: Get what the calling token may do to a dataset.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      responses:
        "200":
          description: Without access control, everything is permitted.
          content:
            application/json:
              schema:
                type: object
                required: [edit, change, remove]
                properties:
                  edit: {type: boolean, description: Write files and commit drafts}
                  change: {type: boolean, description: Tag and restore versions}
                  remove: {type: boolean, description: 'Remove and lock versions, remove tags and discard drafts'}
        4XX: *failure
        5XX: *unable
  /catalog/{name}/prune:
    parameters: *datasetName
    post:
      tags: [datasets]
      operationId: pruneDataset
      summary: Remove the versions that retention rules do not keep.
      description: >-
        Without a rule, those of the policy apply, and without keep-for its undo window. Every line has `kept`
        and `reasons`. The request fails with 409 if every version that the rules keep is unavailable. Only a dry run is
        possible without the manage scope.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      parameters:
        - *keepLast
        - *keepWithin
        - *keepHourly
        - *keepDaily
        - *keepWeekly
        - *keepMonthly
        - *keepFor
        - {name: purge, in: query, description: 'With keep-for=none, also delete the versions that were removed earlier. It needs no rule', schema: {type: boolean, default: false}}
        - {name: dry-run, in: query, schema: {type: boolean, default: false}}
      responses: {"200": *catalogVersions, 4XX: *failure, 5XX: *unable}
  /catalog/{name}/versions:
    parameters: *datasetName
    get:
      tags: [datasets]
      operationId: datasetVersions
      summary: List the versions of a dataset.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      parameters:
        - {name: removed, in: query, description: 'List the restorable versions instead of the live ones', schema: {type: boolean, default: false}}
        - {name: path, in: query, description: 'List only the versions that differ from the previous one at this path. A page can then be empty', schema: {type: string}}
        - {name: since, in: query, description: 'List the versions above this number, oldest first. Repeat the request with the last number', schema: {type: integer, minimum: 0}}
        - {name: wait, in: query, description: 'With since, wait up to this long for a version, such as 25s. At most 5m', schema: {type: string}}
        - *catalogLimit
        - *catalogAfter
      responses: {"200": *catalogVersions, 4XX: *failure, 5XX: *unable}
    post:
      tags: [datasets]
      operationId: addDatasetVersion
      summary: Add a root that is already pinned as the newest version.
      description: >-
        Takes the pin and version parameters of /add, and creates the dataset if necessary.
      security: [{token: [ingest]}]
      parameters:
        - {name: root, in: query, required: true, description: 'A CID that the token may see', schema: {type: string}}
        - {name: rollback, in: query, description: 'The number or tag of a version of this dataset with that root. Its attributes are restored too', schema: {type: string}}
        - *message
        - *ifVersion
        - *batch
        - *versionNumber
        - *versionCreated
        - *cidOptions
      responses:
        "200": &catalogVersion
          description: The version.
          content: {application/json: {schema: {$ref: '#/components/schemas/CatalogVersion'}}}
        4XX: *failure
        5XX: *unable
  /catalog/{name}/versions/{version}:
    parameters: &datasetVersion
      - *datasetSegment
      - {name: version, in: path, required: true, description: 'A number, a tag or latest', schema: {type: string}}
      - *owner
    get:
      tags: [datasets]
      operationId: datasetVersion
      summary: Get a live or restorable version.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      responses: {"200": *catalogVersion, 4XX: *failure, 5XX: *unable}
    delete:
      tags: [datasets]
      operationId: removeDatasetVersion
      summary: Remove a version.
      security: [{token: [manage]}]
      parameters:
        - *keepFor
        - *ifVersion
      responses: {"200": *catalogVersion, 4XX: *failure, 5XX: *unable}
  /catalog/{name}/versions/{version}/restore:
    parameters: *datasetVersion
    post:
      tags: [datasets]
      operationId: restoreDatasetVersion
      summary: Restore a removed version.
      security: [{token: [ingest]}, {token: [manage]}]
      responses: {"200": *catalogVersion, 4XX: *failure, 5XX: *unable}
  /catalog/{name}/versions/{version}/attributes:
    parameters: *datasetVersion
    get:
      tags: [datasets]
      operationId: versionAttributes
      summary: Get the attributes and change times of a version's files, as mirror transfers them.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      parameters:
        - &attributeBase {name: base, in: query, description: 'A version that has the same attributes on both sides. Only the differences from it are transferred', schema: {type: string}}
        - {name: amended, in: query, description: Include later edits that changed only attributes, schema: {type: boolean}}
      responses:
        "200":
          description: The stream that RFC 0033 describes.
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        4XX: *failure
        5XX: *unable
    put:
      tags: [datasets]
      operationId: setVersionAttributes
      summary: Replace the provisional attributes of a mirrored version with those of its original.
      description: >-
        It succeeds once for a version that was added with a version number.
        With amended-at, it amends the attributes of the newest version instead.
        With merge, amendments of the two sides are merged object by object.
      security: [{token: [ingest]}]
      parameters:
        - *attributeBase
        - {name: merge, in: query, description: 'Keep the amendments that were made here. The response then has the fields changed, conflicts and paths', schema: {type: boolean, default: false}}
        - {name: amended-at, in: query, description: When the original was amended, schema: {type: string, format: date-time}}
      requestBody:
        required: true
        content: {application/octet-stream: {schema: {type: string, format: binary}}}
      responses: {"200": *catalogVersion, 4XX: *failure, 5XX: *unable}
  /catalog/{name}/versions/{version}/lock:
    parameters:
      - *datasetSegment
      - {name: version, in: path, required: true, description: 'A number, a tag or latest', schema: {type: string}}
      - *owner
    put:
      tags: [datasets]
      operationId: lockVersion
      summary: Lock a version, or extend its lock. A lock is never shortened.
      security: [{token: [manage]}]
      parameters:
        - {name: for, in: query, description: 'A duration such as 30d, up to locks.max', schema: {type: string}}
        - {name: until, in: query, description: 'An RFC 3339 timestamp, instead of for', schema: {type: string}}
      responses: {"200": *catalogVersion, 4XX: *failure, 5XX: *unable}
  /catalog/{name}/tags/{tag}:
    parameters:
      - *datasetSegment
      - {name: tag, in: path, required: true, schema: {type: string, maxLength: 64}}
      - *owner
    put:
      tags: [datasets]
      operationId: tagVersion
      summary: Tag a version, which makes it permanent and protects it from removal.
      security: [{token: [ingest]}, {token: [manage]}]
      parameters:
        - {name: version, in: query, description: 'A number, a tag or latest', schema: {type: string, default: latest}}
      responses: {"200": *catalogVersion, 4XX: *failure, 5XX: *unable}
    delete:
      tags: [datasets]
      operationId: untagVersion
      summary: Remove a tag.
      security: [{token: [manage]}]
      responses: {"200": *catalogVersion, 4XX: *failure, 5XX: *unable}
  /edits/target:
    get:
      tags: [edits]
      operationId: editTarget
      summary: Get the CID options of a dataset and the entry at a path. The dataset need not exist.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}, {token: [import]}]
      parameters:
        - {name: name, in: query, schema: {type: string}}
        - {name: target, in: query, schema: {type: string}}
        - {name: ref, in: query, description: 'NAME/path, instead of name and target', schema: {type: string}}
        - {name: draft, in: query, description: Apply this draft, schema: {type: string}}
        - {name: own, in: query, description: Consider only the datasets of the caller, schema: {type: boolean, default: false}}
        - *owner
      responses:
        "200":
          description: What an edit would find.
          content: {application/json: {schema: {$ref: '#/components/schemas/EditTarget'}}}
        4XX: *failure
        5XX: *unable
  /edits/remove:
    parameters: &edit
      - &editedName {name: name, in: query, required: true, description: The dataset, schema: {type: string, maxLength: 255}}
      - *owner
      - *message
      - *ifVersion
      - {name: dry-run, in: query, description: Report the result without changing anything, schema: {type: boolean, default: false}}
      - {name: profile, in: query, description: For a dataset whose CID options are not recorded, schema: {enum: [unixfs-v0-2015, unixfs-v1-2025]}}
      - {name: Idempotency-Key, in: header, description: 'An owner''s request with the same key and parameters is applied at most once. A repetition returns the version, without the counts', schema: {type: string, minLength: 1, maxLength: 256}}
    post:
      tags: [edits]
      operationId: removePaths
      summary: Remove files or directories from a dataset.
      description: Further parameters can follow in a URL-encoded body of up to 1 MiB, with up to 10,000 paths in all.
      security: [{token: [ingest]}]
      parameters:
        - {name: path, in: query, required: true, schema: {type: array, items: {type: string}}}
        - &seenEntry {name: If-Match, in: header, description: 'CIDs in quotes. Fail with 412 unless each removed or moved entry has one of them', schema: {type: string}}
        - *draft
        - *temporary
        - *draftID
      responses: &edited
        "200":
          description: The result. No version is created if nothing changed.
          content: {application/json: {schema: {$ref: '#/components/schemas/Edit'}}}
        4XX: *failure
        5XX: *unable
  /edits/move:
    parameters: *edit
    post:
      tags: [edits]
      operationId: movePath
      summary: Move a file or directory within a dataset.
      description: >-
        With a draft, from and to can be repeated, also in a URL-encoded body of up to 1 MiB. Up to 10,000 moves then
        take effect together. None may affect a path of another.
      security: [{token: [ingest]}]
      parameters:
        - {name: from, in: query, required: true, schema: {type: string}}
        - &destination {name: to, in: query, required: true, description: 'Below a path that ends in a slash, the entry keeps its name. A file replaces a file, and directories merge', schema: {type: string}}
        - *seenEntry
        - &absentDestination {name: If-None-Match, in: header, description: 'With *, fail with 412 if the destination exists', schema: {type: string}}
        - *draft
        - *temporary
        - *draftID
      responses: *edited
  /edits/copy:
    parameters: *edit
    post:
      tags: [edits]
      operationId: copyPath
      summary: Copy a file or directory from any version or CID that the caller may read.
      description: Without an owner, the destination is the dataset of the caller, which is created if necessary. From and to can be repeated as for a move.
      security: [{token: [ingest]}]
      parameters:
        - {name: from, in: query, required: true, description: 'CID, NAME, NAME@7 or NAME@TAG, with an optional /path', schema: {type: string}}
        - {name: from-owner, in: query, description: Owner of the name in from, schema: {type: string}}
        - *destination
        - *absentDestination
        - *draft
        - *temporary
        - *draftID
      responses: *edited
  /drafts:
    get:
      tags: [edits]
      operationId: drafts
      summary: List the drafts of one dataset, or of all that the caller may see.
      security: &editReaders [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      parameters:
        - {name: name, in: query, schema: {type: string}}
        - *owner
      responses:
        "200":
          description: One Draft per line.
          content: {application/json: {}}
        4XX: *failure
        5XX: *unable
    delete:
      tags: [edits]
      operationId: discardDraft
      summary: Discard a draft. This cannot be undone.
      description: The ingest scope suffices only for a temporary draft.
      security: [{token: [ingest]}, {token: [manage]}]
      parameters:
        - *editedName
        - *owner
        - {name: draft, in: query, required: true, schema: {type: string}}
        - &seenDraft {name: If-Match, in: header, description: 'The etag of the draft, after which a write gives 412, or its id in quotes. Another draft of that name gives 404 draft-not-found', schema: {type: string}}
        - *draftID
      responses:
        "200":
          description: The discarded draft.
          content: {application/json: {schema: {$ref: '#/components/schemas/Draft'}}}
        4XX: *failure
        5XX: *unable
  /drafts/changes:
    get:
      tags: [edits]
      operationId: draftChanges
      summary: List the differences between a draft and the newest version.
      security: *editReaders
      parameters:
        - *editedName
        - *owner
        - &selectedDraft {name: draft, in: query, description: 'Default: for a commit the setting api.default-draft, which is s3, and 409 if only other drafts exist; otherwise the only draft that is not temporary', schema: {type: string}}
        - {name: after, in: query, description: The field next of the previous page, schema: {type: string}}
        - {name: limit, in: query, description: A page has one more entry if a path is removed and added again, schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}}
      responses:
        "200":
          description: A page of changes, ordered by path. The last page can be empty.
          content: {application/json: {schema: {$ref: '#/components/schemas/DraftChanges'}}}
        4XX: *failure
        5XX: *unable
  /drafts/shards:
    get:
      tags: [edits]
      operationId: draftShards
      summary: Get the shards of a draft's writes and their locations.
      security: [{token: [read]}]
      parameters:
        - *editedName
        - *owner
        - *selectedDraft
      responses:
        "200":
          description: 'As for /shards/{cid}, without a root.'
          content: {application/json: {schema: {type: object, required: [shards]}}}
        4XX: *failure
        5XX: *unable
  /drafts/entries:
    get:
      tags: [edits]
      operationId: draftEntries
      summary: List a directory of the newest version with a draft applied.
      security: [{token: [read]}]
      parameters:
        - *subpath
        - *editedName
        - *owner
        - *selectedDraft
        - {name: after, in: query, description: The header X-Next-After of the previous page, schema: {type: string}}
        - {name: limit, in: query, description: A page has at most 200 entries, schema: {type: integer, minimum: 1, maximum: 1000}}
      responses:
        "200":
          description: As for /entries/{cid}, ordered by name. Directories have an empty cid and the size 0.
          content: {application/json: {schema: {$ref: '#/components/schemas/DirectoryPage'}}}
        4XX: *failure
        5XX: *unable
  /drafts/content:
    get:
      tags: [edits]
      operationId: draftContent
      summary: Read a file of the newest version with a draft applied.
      security: [{token: [read]}]
      parameters:
        - *subpath
        - *editedName
        - *owner
        - *selectedDraft
        - {name: Range, in: header, schema: {type: string, examples: [bytes=0-1023]}}
      responses:
        "200": &draftBytes
          description: The content of the file. The ETag is its CID.
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        "206": *draftBytes
        4XX: *failure
        5XX: *unable
  /drafts/unavailable:
    get:
      tags: [edits]
      operationId: unavailableDraftFiles
      summary: List the files of a draft that are, or would be, unreadable.
      security: [{token: [read]}]
      parameters:
        - *editedName
        - *owner
        - *selectedDraft
        - {name: without, in: query, description: 'Comma-separated peers, hosts, disks or zones to treat as failed. A peer is an ID or a name and includes its disks. A disk is an ID, PEER:PATH or a unique path', schema: {type: string}}
        - {name: lost, in: query, description: 'Omit the files that an offline holder could restore. The response can then have empty lines', schema: {type: boolean, default: false}}
      responses:
        "200":
          description: Lines as for /pins/{cid}/unavailable. An empty path means that a write's list of paths is unreadable.
          content: {application/x-ndjson: {}}
        4XX: *failure
        5XX: *unable
  /drafts/commit:
    parameters: *edit
    post:
      tags: [edits]
      operationId: commitDraft
      summary: Make one version from a draft. Concurrent writes are in that version or stay in the draft.
      security: [{token: [ingest]}]
      parameters:
        - *selectedDraft
        - *seenDraft
        - *draftID
        - {name: new-version, in: query, description: 'Make a version even if only S3 attributes have changed, also by an earlier commit', schema: {type: boolean, default: false}}
        - {name: overwrite, in: query, description: 'Also replace the paths that have changed since the draft wrote them, instead of failing with commit-conflict', schema: {type: boolean, default: false}}
        - {name: skip-lost, in: query, description: 'Leave out the writes whose list of changes is lost', schema: {type: boolean, default: false}}
      responses: *edited
  /imports:
    get:
      tags: [edits]
      operationId: imports
      summary: List the running and recent imports that the token may see.
      security: &importReaders [{token: [read]}, {token: [import]}]
      responses:
        "200":
          description: One Import per line, oldest first.
          content: {application/json: {}}
        4XX: *failure
        5XX: *unable
    post:
      tags: [edits]
      operationId: startImport
      summary: Make the peers fetch a source into one version. It also takes the CID, storage and version parameters of /add.
      security: [{token: [import]}]
      parameters:
        - {name: name, in: query, required: true, description: The dataset, schema: {type: string}}
        - {name: target, in: query, description: 'The path in the dataset. Default: its root', schema: {type: string}}
        - {name: urls, in: query, description: 'The body is a list of lines URL [PATH [SHA-256]]', schema: {type: boolean, default: false}}
        - {name: delete, in: query, description: Remove what the source does not have, schema: {type: boolean, default: false}}
        - {name: format, in: query, description: 'Unpack the source, which is one archive', schema: {enum: [tar, zip]}}
        - {name: max-expansion, in: query, description: As for /add, schema: {type: integer, minimum: 0, default: 200}}
        - {name: name-encoding, in: query, description: 'Of the names in a zip that are not marked as UTF-8, such as cp932', schema: {type: string}}
        - {name: ignore, in: query, description: 'Patterns as in a .gitignore, one per line', schema: {type: string}}
        - {name: dereference-symlinks, in: query, description: 'Store what the symlinks of a mounted directory point to, within the allowed prefixes', schema: {type: boolean, default: false}}
        - {name: overwrite, in: query, description: Also replace the paths that other writers change during the import, schema: {type: boolean, default: false}}
        - {name: opaque-etags, in: query, description: Do not verify or keep ETags that only look like MD5s, schema: {type: boolean, default: false}}
        - {name: keep-going, in: query, description: Commit although objects have failed, schema: {type: boolean, default: false}}
        - {name: rate, in: query, description: Bytes per second that all peers together read, schema: {type: [integer, string]}}
      requestBody:
        required: true
        description: The URL of the source, or the list.
        content: {text/plain: {schema: {type: string, example: 's3://bucket/prefix/'}}}
      responses:
        "202": &import-job
          description: The import.
          content: {application/json: {schema: {$ref: '#/components/schemas/Import'}}}
        4XX: *failure
        5XX: *unable
  /imports/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}}]
    get:
      tags: [edits]
      operationId: importJob
      summary: Get the progress or the result of an import.
      security: *importReaders
      responses:
        "200": *import-job
        4XX: *failure
        5XX: *unable
    delete:
      tags: [edits]
      operationId: cancelImport
      summary: Cancel an import, and delete what it has not committed. Requires its owner or an admin.
      security: [{token: [import]}]
      responses:
        "200": *import-job
        4XX: *failure
        5XX: *unable
  /entries/{cid}:
    parameters: *cid
    get:
      tags: [content]
      operationId: entries
      summary: Describe a node and list a page of its directory entries.
      security: [{token: [read]}]
      parameters:
        - *subpath
        - {name: offset, in: query, description: 'Entries to skip', schema: {type: integer, minimum: 0}}
        - {name: limit, in: query, description: 'Page size', schema: {type: integer, minimum: 1, maximum: 200}}
      responses:
        "200":
          description: The node and its entries.
          content: {application/json: {schema: {$ref: '#/components/schemas/DirectoryPage'}}}
        4XX: *failure
        5XX: *unable
  /bases/{base}:
    parameters: &base
      - {name: base, in: path, required: true, description: 'A root CID, NAME, NAME@7 or NAME@TAG', schema: {type: string}}
      - {name: own, in: query, description: "Select only the caller's own dataset with exactly this name", schema: {type: boolean, default: false}}
      - {name: upload, in: query, description: 'The ID of an upload that holds this root with Upload-Holds-Base', schema: {type: string}}
      - *owner
    get:
      tags: [uploads]
      operationId: base
      summary: Resolve the base of a new version. Without the read scope, the token must own it.
      security: [{token: [read, ingest]}]
      responses:
        "200":
          description: The root, and whether all of its blocks are reusable.
          content: {application/json: {schema: {type: object, required: [root, complete]}}}
        4XX: *failure
        5XX: *unable
  /bases/{base}/blocks:
    parameters: *base
    get:
      tags: [uploads]
      operationId: baseBlocks
      summary: List the blocks that a partial CAR with this base may omit.
      security: [{token: [read, ingest]}]
      responses:
        "200":
          description: Ascending 32-byte block keys. The headers Base-Root and Base-Complete (?1 or ?0) describe the base.
          content: {application/octet-stream: {}}
        4XX: *failure
        5XX: *unable
  /bases/{base}/lookup:
    parameters: *base
    post:
      tags: [uploads]
      operationId: baseLookup
      summary: Find out which of up to 4,096 blocks a partial CAR with this base may omit.
      security: [{token: [read, ingest]}]
      requestBody:
        description: Concatenated 32-byte block keys.
        content: {application/octet-stream: {}}
      responses:
        "200":
          description: One byte per key, 1 if the base has that block and 0 otherwise. It says nothing about the blocks below it.
          content: {application/octet-stream: {}}
        4XX: *failure
        5XX: *unable

  /overview:
    get:
      tags: [shards]
      operationId: overview
      summary: Get the peers, health totals and up to 1,000 datasets, unhealthy ones first.
      security: [{token: [read]}]
      parameters:
        - &at {name: at, in: query, description: 'A past log index', schema: {type: integer, minimum: 0}}
        - *without
        - {name: search, in: query, description: 'Parts of a name or root CID, or a complete shard CID', schema: {type: string}}
        - {name: include, in: query, description: 'A root CID to list even if the response is truncated', schema: {type: string}}
      responses:
        "200":
          description: With `without`, datasets and preview assume that those peers have failed. totals never does. For a token that is restricted to datasets, all counts cover only the pinned versions and the drafts of those.
          content: {application/json: {schema: {type: object, required: [index, time, first_index, peers, totals, distinct_shards, datasets, truncated]}}}
        4XX: *failure
        5XX: *unable
  /pins/{cid}/placement:
    parameters: *cid
    get:
      tags: [shards]
      operationId: filePlacement
      summary: Get the shards and peers that hold a file or subtree.
      security: [{token: [read]}]
      parameters:
        - &path {name: path, in: query, description: 'A path below the root', schema: {type: string}}
      responses:
        "200":
          description: Each shard has number, cid, blocks, bytes, peers and available, and disks if a file is on any. complete is false if some blocks cannot be located.
          content: {application/json: {schema: {type: object, required: [root, path, cid, type, files, blocks, bytes, complete, shards]}}}
        4XX: *failure
        5XX: *unable
  /pins/{cid}/unavailable:
    parameters: *cid
    get:
      tags: [shards]
      operationId: unavailableFiles
      summary: List the files that are, or would be, unreadable.
      security: [{token: [read]}]
      parameters:
        - *path
        - *without
        - {name: lost, in: query, description: 'Omit the files that an offline holder could restore. The response can then have empty lines', schema: {type: boolean, default: false}}
      responses:
        "200":
          description: One object with path, cid, type, shards and lost per line. Empty if every file is readable. After an error, the last line is a Problem and the response is truncated.
          content: {application/x-ndjson: {}}
        4XX: *failure
        5XX: *unable
  /compact:
    get:
      tags: [shards]
      operationId: compaction
      summary: Get the progress of the latest compaction that was requested on this peer.
      security: [{token: [read]}]
      responses:
        "200":
          description: The report.
          content: {application/json: {schema: {$ref: '#/components/schemas/Compaction'}}}
        4XX: *failure
        5XX: *unable
    post:
      tags: [shards]
      operationId: compact
      summary: Start rewriting shards that are less than half live.
      security: [{token: [admin]}]
      parameters:
        - {name: dry-run, in: query, description: 'Only report what would be rewritten', schema: {type: boolean}}
        - {name: all, in: query, description: 'Purge every unreferenced block', schema: {type: boolean}}
      responses:
        "200":
          description: The report so far.
          content: {application/json: {schema: {$ref: '#/components/schemas/Compaction'}}}
        4XX: *failure
        5XX: *unable
  /shards:
    get:
      tags: [shards]
      operationId: shards
      summary: List the shards of every root, one root per line.
      security: [{token: [read]}]
      responses: {"200": *lines, 4XX: *failure, 5XX: *unable}
  /shards/{cid}:
    parameters: *cid
    get:
      tags: [shards]
      operationId: shardTable
      summary: Get the shards of a root and the locations of their replicas and fragments.
      security: [{token: [read]}]
      parameters:
        - {name: from, in: query, description: 'Number of the first shard', schema: {type: integer, minimum: 0}}
        - {name: limit, in: query, description: 'Most shards to return', schema: {type: integer, minimum: 1}}
        - *at
        - *without
      responses:
        "200":
          description: The shards in order.
          content: {application/json: {schema: {$ref: '#/components/schemas/Shards'}}}
        4XX: *failure
        5XX: *unable
  /shards/{cid}/why:
    parameters: [{name: cid, in: path, required: true, description: A shard CID, schema: {type: string}}]
    get:
      tags: [shards]
      operationId: shardWhy
      summary: Explain the placement of a shard.
      description: A token that is restricted to datasets gets 404 for a shard of no version or draft that it can see.
      security: [{token: [read]}]
      parameters: [{name: replay, in: query, description: 'If true, report replayed_equally, and fail if the history is gone', schema: {type: boolean}}]
      responses:
        "200":
          description: The latest decision with its original verdicts, and the current holders. If there are no verdicts, history_error gives the reason. If a background job made the decision, cause has its kind, a message, the replaced peer as from, and its disk as from_disk. chosen and verdicts name peers. With disks, chosen_disks and disk_verdicts name those.
          content: {application/json: {schema: {type: object, required: [shard, chosen, verdicts, holders, log_index]}}}
        4XX: *failure
        5XX: *unable
  /placement:
    get:
      tags: [shards]
      operationId: placement
      summary: Get the placement of all shards, either now or at an earlier log index.
      security: [{token: [read]}]
      parameters: [{name: at, in: query, schema: {type: integer, minimum: 0}}]
      responses:
        "200":
          description: The peers and the shards of each root.
          content:
            application/json:
              schema:
                type: object
                required: [index, time, first_index, peers, roots, omitted_roots]
                properties:
                  peers: {type: array, items: {$ref: '#/components/schemas/Peer'}}
                  roots: {type: array, items: {$ref: '#/components/schemas/Shards'}}
        "304": {description: Not modified.}
        4XX: *failure
        5XX: *unable
  /balance:
    get:
      tags: [shards]
      operationId: balance
      summary: Preview the replica moves that would equalize disk utilization.
      security: [{token: [read]}]
      responses:
        "200":
          description: The planned moves and each peer's utilization before and after them. With disks, disks has the same figures for each, and moves have from_disk and to_disk. tolerated_failures is what the weakest moved shard survives afterwards. further_round is true if other fragments of these shards may follow.
          content: {application/json: {schema: {type: object, required: ['on', least_bytes, moves, peers]}}}
        4XX: *failure
        5XX: *unable
  /modes:
    get:
      tags: [service]
      operationId: modes
      summary: List cluster-wide modes.
      security: [{token: [read]}]
      responses:
        "200": &modes
          description: Whether each mode is enabled.
          content: {application/json: {schema: {type: object, additionalProperties: {type: boolean}}}}
        4XX: *failure
        5XX: *unable
  /modes/{name}:
    parameters: [{name: name, in: path, required: true, schema: {enum: [read-only, balancing]}}]
    post:
      tags: [service]
      operationId: setMode
      summary: Enable a mode.
      security: [{token: [admin]}]
      responses: {"200": *modes, 4XX: *failure, 5XX: *unable}
    delete:
      tags: [service]
      operationId: endMode
      summary: Disable a mode.
      security: [{token: [admin]}]
      responses: {"200": *modes, 4XX: *failure, 5XX: *unable}
  /recovery/finish:
    post:
      tags: [service]
      operationId: finishRecovery
      summary: Resume automatic deletions after a recovery, on every reachable peer.
      description: Fails with 409 while the disks have versions or drafts that the recovered state lacks.
      security: [{token: [admin]}]
      parameters:
        - {name: force, in: query, schema: {type: boolean, default: false}, description: Finish although such data can become unrecoverable.}
      responses:
        "200":
          description: The IDs of the peers on which a recovery was pending, and of those that could not be reached.
          content:
            application/json:
              schema:
                type: object
                required: [finished, unreachable]
                properties:
                  finished: {type: array, items: {type: string}}
                  unreachable: {type: array, items: {type: string}}
                  unseen: {type: array, items: {type: string}, description: The disks that the recovery has not seen.}
        4XX: *failure
        5XX: *unable
  /audit:
    get:
      tags: [service]
      operationId: audit
      summary: List the audit trail. An admin sees all entries, and any other token those of its owner.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      parameters:
        - {name: dataset, in: query, description: Selects the datasets that have or had this name, schema: {type: string}}
        - {name: owner, in: query, description: 'An owner name, an ID, or none', schema: {type: string}}
        - {name: since, in: query, description: 'A duration such as 24h, a date in UTC, or an RFC 3339 time', schema: {type: string}}
        - {name: order, in: query, schema: {type: string, enum: [oldest, newest], default: oldest}}
        - {name: after, in: query, description: The ID of the entry behind which the page begins, schema: {type: string}}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
      responses:
        "200":
          description: A page of entries.
          content:
            application/json:
              schema:
                type: object
                required: [entries]
                properties:
                  next: {type: string, description: The value of after for the next page. Absent if no entry follows.}
                  restricted: {type: boolean, description: 'Present if the token is not an admin, so that entries may be hidden.'}
                  entries:
                    type: array
                    items:
                      type: object
                      required: [id, time, action, actor, versions, details]
                      properties:
                        id: {type: string}
                        time: {type: string}
                        action: {type: string, example: version.remove}
                        actor: &auditActor
                          type: object
                          description: The client or background job that made the change.
                          properties:
                            token: {type: string}
                            owner: {type: string}
                            owner_name: {type: string}
                            label: {type: string}
                            address: {type: string}
                            request: {type: string}
                            job: {type: string}
                        dataset: {type: string}
                        owner: {type: string}
                        owner_name: {type: string}
                        versions:
                          type: array
                          items: {type: object, required: [root], properties: {version: {type: integer}, root: {type: string}}}
                        details: {type: object, additionalProperties: {type: string}}
        4XX: *failure
        5XX: *unable
  /usage:
    get:
      tags: [service]
      operationId: usage
      summary: List the space that each owner uses, the largest first.
      description: >-
        Each line has owner, name, used_bytes, removed_bytes and quota_bytes. The sizes exclude replicas and parity.
        A token without the admin scope gets only its own owner.
      security: [{token: [read]}, {token: [ingest]}, {token: [manage]}]
      responses: {"200": *lines, 4XX: *failure, 5XX: *unable}
  /tokens:
    get:
      tags: [service]
      operationId: tokens
      summary: List cluster-wide tokens. Secret values and tokens from a peer's token file are not included.
      security: [{token: [admin]}]
      responses: {"200": *lines, 4XX: *failure, 5XX: *unable}
    post:
      tags: [service]
      operationId: addToken
      summary: Create a token. The secret value is returned only in this response.
      security: [{token: [admin]}]
      parameters:
        - {name: scopes, in: query, required: true, description: 'Comma-separated scopes: read, ingest, import, manage, metrics, admin', schema: {type: string}}
        - {name: name, in: query, description: Owner name. Tokens with the same name share datasets and a quota, schema: {type: string, maxLength: 255}}
        - {name: label, in: query, description: Who or what uses the token. The audit trail shows it, schema: {type: string, maxLength: 255}}
        - {name: expire-at, in: query, schema: {type: string}}
        - {name: expire-in, in: query, schema: {type: string, example: 720h}}
        - {name: quota, in: query, description: 'Storage limit of the owner, in bytes or with a unit, e.g. 500GiB. The value none removes it, and needs cluster version 10. If omitted, the owner keeps its quota', schema: {type: [integer, string], minimum: 0}}
        - {name: dataset, in: query, description: 'Restricts the token to datasets whose names match a pattern, with * and ? as wildcards. Repeatable', schema: {type: string}}
        - {name: read-dataset, in: query, description: 'Like dataset, but the token can only read these. Needs the read scope. Repeatable', schema: {type: string}}
        - {name: source, in: query, description: 'A URL prefix that a token with the import scope may import from. Repeatable', schema: {type: string}}
      responses:
        "200": &newToken
          description: The token.
          content:
            application/json:
              schema:
                type: object
                required: [id, name, scopes, token]
                properties:
                  id: {type: string}
                  token: {type: string}
                  scopes: {type: array, items: {type: string}}
                  owner: {type: string, description: The ID of the owner}
                  label: {type: string}
                  datasets: {type: array, items: {type: string}, description: Omitted for an unrestricted token}
                  read_datasets: {type: array, items: {type: string}, description: Omitted if there are none}
        4XX: *failure
        5XX: *unable
  /tokens/{id}:
    delete:
      tags: [service]
      operationId: removeToken
      summary: Revoke a token on all peers, by ID or by name. Returns 409 if several valid tokens have the name.
      security: [{token: [admin]}]
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: all, in: query, description: Revokes every token with the name, schema: {type: boolean, default: false}}
      responses: {"204": {description: The token was revoked.}, 4XX: *failure, 5XX: *unable}
  /tokens/{id}/rotate:
    post:
      tags: [service]
      operationId: rotateToken
      summary: Create the successor of a token, given by ID or name, with the same owner, scopes and restriction.
      security: [{token: [admin]}]
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: overlap, in: query, description: How long the previous token stays valid, schema: {type: string, default: 1h}}
        - {name: expire-at, in: query, description: By default the successor keeps the expiry time of the previous token, schema: {type: string}}
        - {name: expire-in, in: query, schema: {type: string, example: 720h}}
      responses: {"200": *newToken, 4XX: *failure, 5XX: *unable}
  /plans:
    post:
      tags: [shards]
      operationId: plan
      summary: Show what fits, and preview the placement of new shards without reserving space.
      description: Accepts the pin parameters of /add. With a name, the dataset's policy applies.
      security: [{token: [read, ingest]}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [file_bytes]
              properties:
                file_bytes: {type: array, maxItems: 100000, items: {type: integer, minimum: 1}}
                change:
                  type: object
                  description: Assumes other hardware, and also estimates pending moves and a rebalance. It may be empty, and needs no quorum. file_bytes must be empty, and a name must be that of a dataset. The status is 409 if the drain for a removal would stall.
                  properties:
                    add: {type: array, items: {type: object, required: [server, count, bytes], properties: {server: {type: string}, count: {type: integer}, bytes: {type: integer}, zone: {type: string}}}}
                    without: {type: array, description: 'Servers, peers, or disks as PEER:PATH.', items: {type: string}}
      responses:
        "200":
          description: The peers selected for each shard, and their disks if any peer has disks.
          content:
            application/json:
              schema:
                type: object
                properties:
                  shards: &holderLists {type: array, items: {type: array, items: {type: string}}}
                  disks: *holderLists
                  erasure: {type: array, description: 'The code of each shard, or null for replicas', items: {type: [string, 'null']}}
                  shard_size: {type: integer, description: 'The shard size limit that the upload would get; 0 for none'}
                  capacity: {$ref: '#/components/schemas/Capacity'}
                  tolerated_failures: {$ref: '#/components/schemas/ToleratedFailures'}
                  quota_left_bytes: {type: integer, description: What the quota of the token's owner leaves; absent without one.}
                  weaker_shards: {type: integer, description: The shards that would survive less because a server is full.}
                  servers: {type: array, description: Raw space. Absent for a token that may not see the cluster., items: {type: object, required: [name, disks, capacity_bytes, used_bytes, added_bytes], properties: {zone: {type: string}, new: {type: boolean}, down_disks: {type: integer}, draining_disks: {type: integer}}}}
        4XX: *failure
        5XX: *unable

  /peers:
    get:
      tags: [peers]
      operationId: peers
      summary: List cluster members.
      security: [{token: [read]}]
      responses: {"200": *lines, 4XX: *failure, 5XX: *unable}
    post:
      tags: [peers]
      operationId: joinPeer
      summary: Always rejected. A peer joins when it is started with the cluster secret.
      security: [{token: [admin]}]
      requestBody: {content: {application/json: {schema: {type: object}}}}
      responses: {4XX: *failure, 5XX: *unable}
  /peers/{id}:
    parameters: &peer [{name: id, in: path, required: true, schema: {type: string, examples: [12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq]}}]
    delete:
      tags: [peers]
      operationId: removePeer
      summary: Remove a peer from the cluster.
      security: [{token: [admin]}]
      parameters: [{name: accept-loss, in: query, description: 'If true, remove the peer even if it holds the last replica of a shard', schema: {type: boolean}}, &acceptWeaker {name: accept-weaker, in: query, description: 'If true, remove it although its copied files survive fewer server or zone failures than they could', schema: {type: boolean}}]
      responses: {"204": &done {description: The change was applied.}, 4XX: *failure, 5XX: *unable}
  /peers/{id}/drain:
    parameters: *peer
    get:
      tags: [peers]
      operationId: previewPeerDrain
      summary: Get what the data on a peer survives with it, and will survive without it.
      security: [{token: [admin]}]
      responses:
        "200":
          description: The weakest of its shards, or of those that will be weaker. after assumes enough space, and is -1 if too few holders remain. Both are absent if it stores no data.
          content: {application/json: {schema: {type: object, properties: {before: {type: object}, after: {type: object}}}}}
        4XX: *failure
        5XX: *unable
    post:
      tags: [peers]
      operationId: drainPeer
      summary: Drain a peer. Its replicas move to other peers and it receives no new ones.
      security: [{token: [admin]}]
      responses: {"204": *done, 4XX: *failure, 5XX: *unable}
    delete:
      tags: [peers]
      operationId: undrainPeer
      summary: Stop draining a peer.
      security: [{token: [admin]}]
      responses: {"204": *done, 4XX: *failure, 5XX: *unable}
  /peers/{id}/safe-to-stop:
    parameters: &peers [{name: id, in: path, required: true, description: 'One peer ID, or several separated by commas', schema: {type: string, examples: [12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq]}}]
    get:
      tags: [peers]
      operationId: safeToStop
      summary: Check whether peers can be stopped together without affecting reads, uploads or quorum.
      security: [{token: [read]}]
      responses:
        "200":
          description: Whether stopping the peers is safe, and what would be affected. `refused_uploads` lists each `redundancy` that could no longer be placed, whether it is the `default`, and its `datasets`.
          content: {application/json: {schema: {type: object, required: [safe, unreadable_roots, root_names, unreadable_drafts, refused_uploads, open_uploads, keeps_quorum, voters_down]}}}
        4XX: *failure
        5XX: *unable
  /peers/{id}/maintenance:
    parameters: *peers
    post:
      tags: [peers]
      operationId: beginMaintenance
      summary: Postpone the repair of the peers' files and the replacement of their votes.
      security: [{token: [admin]}]
      parameters: [{name: for, in: query, required: true, description: 'The duration, from 1s to 24h', schema: {type: string, examples: [1h]}}]
      responses:
        "200":
          description: When the maintenance expires.
          content: {application/json: {schema: {type: object, required: [until], properties: {until: {type: string, format: date-time}}}}}
        4XX: *failure
        5XX: *unable
    delete:
      tags: [peers]
      operationId: endMaintenance
      summary: End the maintenance of peers.
      security: [{token: [admin]}]
      responses: {"204": *done, 4XX: *failure, 5XX: *unable}
  /peers/{id}/demote:
    parameters: *peer
    post:
      tags: [peers]
      operationId: demotePeer
      summary: Exclude a peer from voting. Its vote moves in the background. Requires managed etcd.
      security: [{token: [admin]}]
      responses: {"204": *done, 4XX: *failure, 5XX: *unable}
    delete:
      tags: [peers]
      operationId: cancelDemotion
      summary: Allow a peer to vote again.
      security: [{token: [admin]}]
      responses: {"204": *done, 4XX: *failure, 5XX: *unable}

  /disks:
    get:
      tags: [peers]
      operationId: disks
      summary: List the disks of all peers. A data directory that stores shards is listed as a disk with the ID of its peer.
      security: [{token: [read]}]
      responses:
        "200":
          description: One JSON line per disk.
          content: {application/json: {schema: {$ref: '#/components/schemas/Disk'}}}
        4XX: *failure
        5XX: *unable
  /disks/{id}:
    parameters: *peer
    delete:
      tags: [peers]
      operationId: removeDisk
      summary: Remove a disk from the cluster. Fails while the cluster needs its files.
      security: [{token: [admin]}]
      parameters: [{name: accept-loss, in: query, description: 'If true, remove the disk even if a shard cannot be restored without it', schema: {type: boolean}}, *acceptWeaker]
      responses: {"204": *done, 4XX: *failure, 5XX: *unable}
  /disks/{id}/drain:
    parameters: *peer
    get:
      tags: [peers]
      operationId: previewDiskDrain
      summary: Get what the data on a disk survives with it, and will survive without it.
      security: [{token: [admin]}]
      responses:
        "200":
          description: The weakest of its shards, or of those that will be weaker. after assumes enough space, and is -1 if too few holders remain. Both are absent if it stores no data.
          content: {application/json: {schema: {type: object, properties: {before: {type: object}, after: {type: object}}}}}
        4XX: *failure
        5XX: *unable
    post:
      tags: [peers]
      operationId: drainDisk
      summary: Drain a disk. Its files move to other disks and it receives no new ones.
      security: [{token: [admin]}]
      responses: {"204": *done, 4XX: *failure, 5XX: *unable}
    delete:
      tags: [peers]
      operationId: undrainDisk
      summary: Stop draining a disk.
      security: [{token: [admin]}]
      responses: {"204": *done, 4XX: *failure, 5XX: *unable}

  /health/report:
    get:
      tags: [service]
      operationId: healthReport
      summary: Get the cluster's health as this peer observes it. Works without quorum.
      description: For a token that is restricted to datasets, the report covers only those and uploads, and its capacity ends at the owner's quota.
      security: [{token: [read]}]
      parameters:
        - name: terms
          in: query
          description: Word the summary and the notes as terminals and the web UI show them.
          schema: {type: string, enum: [server]}
      responses:
        "200":
          description: The report. The status is 200 even if the cluster is unhealthy.
          content: {application/json: {schema: {$ref: '#/components/schemas/HealthReport'}}}
        4XX: *failure
        5XX: *unable
  /health/connections:
    get:
      tags: [service]
      operationId: healthConnections
      summary: Make every server probe the others. Works without quorum.
      security: [{token: [read]}]
      responses:
        "200":
          description: The probes. The status is 200 even if some have failed.
          content:
            application/json:
              schema:
                type: object
                required: [observer, servers, connected, findings]
                properties:
                  observer: {type: string, description: The ID of the responding peer.}
                  connected: {type: boolean, description: No probe has failed.}
                  findings: {type: array, items: {type: string}, description: The result in sentences.}
                  servers:
                    type: array
                    items:
                      type: object
                      required: [id, name, address]
                      properties:
                        id: {type: string}
                        name: {type: string}
                        address: {type: string}
                        links:
                          type: object
                          description: Its probes by peer ID. Absent if it is unreachable.
                          additionalProperties:
                            type: object
                            required: [state]
                            properties:
                              state: {type: string, enum: [ok, refused, timeout, failed]}
                              microseconds: {type: integer, description: The round trip of one request.}
                              cause: {type: string}
        4XX: *failure
        5XX: *unable
  /health:
    get:
      tags: [service]
      operationId: health
      summary: Liveness probe for ipfs-cluster's client.
      responses: {"204": {description: The process responds.}}
  /health/graph:
    get:
      tags: [service]
      operationId: healthGraph
      summary: Get the connections between all peers in ipfs-cluster's format.
      security: [{token: [read]}]
      responses:
        "200":
          description: The graph.
          content: {application/json: {schema: {type: object, required: [cluster_id, id_to_peername, cluster_links]}}}
        4XX: *failure
        5XX: *unable
  /health/alerts:
    get:
      tags: [service]
      operationId: healthAlerts
      summary: List the current health issues as ipfs-cluster alerts.
      security: [{token: [read]}]
      responses:
        "200":
          description: One alert per issue and peer. name is the issue code and value its message.
          content: {application/json: {schema: {type: array, items: {type: object, required: [name, peer, value, triggered_at]}}}}
        4XX: *failure
        5XX: *unable
  /monitor/metrics:
    get:
      tags: [service]
      operationId: monitorMetricNames
      summary: List the names of the metrics in ipfs-cluster's format.
      security: [{token: [read]}]
      responses:
        "200":
          description: The names.
          content: {application/json: {schema: {type: array, items: {type: string}}}}
        4XX: *failure
        5XX: *unable
  /monitor/metrics/{name}:
    get:
      tags: [service]
      operationId: monitorMetrics
      summary: Get a metric of every online peer.
      security: [{token: [read]}]
      parameters: [{name: name, in: path, required: true, schema: {enum: [freespace, ping]}}]
      responses:
        "200":
          description: One value per peer.
          content: {application/json: {schema: {type: array, items: {type: object, required: [name, peer, value, expire]}}}}
        4XX: *failure
        5XX: *unable
  /id:
    get:
      tags: [service]
      operationId: identity
      summary: Get this peer's identity and capacity.
      security: [{token: [read, ingest]}]
      responses:
        "200":
          description: The peer.
          content: {application/json: {schema: {$ref: '#/components/schemas/Peer'}}}
        4XX: *failure
        5XX: *unable
  /version:
    get:
      tags: [service]
      operationId: version
      summary: Get the ingestd version.
      security: [{token: [read, ingest]}]
      responses:
        "200":
          description: The version.
          content: {application/json: {schema: {type: object, required: [version], properties: {version: {type: string}}}}}
        4XX: *failure
  /state/digest:
    get:
      tags: [service]
      operationId: stateDigest
      summary: Get a digest of the cluster state. Peers with the same applied log index have the same digest.
      security: [{token: [read]}]
      responses:
        "200":
          description: The digest.
          content: {application/json: {schema: {type: object, required: [applied_index, digest]}}}
        4XX: *failure
        5XX: *unable
  /scrub:
    get:
      tags: [service]
      operationId: scrub
      summary: Get the progress of this peer's scrub, which checks local replicas for corruption.
      security: [{token: [read]}]
      responses:
        "200": &scrub
          description: The status of the current or most recent scrub.
          content: {application/json: {schema: {type: object, required: [peer, peername, bytes, whole, damaged]}}}
        4XX: *failure
        5XX: *unable
    post:
      tags: [service]
      operationId: beginScrub
      summary: Start a scrub immediately.
      security: [{token: [admin]}]
      responses: {"200": *scrub, 4XX: *failure, 5XX: *unable}
  /s3/credentials:
    get:
      tags: [service]
      operationId: s3Credentials
      summary: Get the S3 endpoint and the key pair of the calling token.
      description: Responds with 404 if this peer has no S3 listener.
      security: [{token: [read, ingest]}]
      responses:
        "200":
          description: The endpoint and the key pair.
          content:
            application/json:
              schema:
                type: object
                required: [endpoint, region, access_key, secret_key]
                properties:
                  endpoint: {type: string}
                  region: {type: string}
                  access_key: {type: string}
                  secret_key: {type: string}
        4XX: *failure
        5XX: *unable
  /workers:
    get:
      tags: [service]
      operationId: workers
      summary: List this peer's background jobs with their backlog and last error.
      security: [{token: [read]}]
      responses:
        "200":
          description: One job per line.
          content: {application/json: {}}
        4XX: *failure
        5XX: *unable
  /metrics:
    get:
      tags: [service]
      operationId: metrics
      summary: Get metrics in the Prometheus text format.
      security: [{token: [metrics]}]
      responses:
        "200": &text {description: A plain-text response., content: {text/plain: {}}}
        4XX: *failure
        5XX: *unable
  /livez:
    get:
      tags: [service]
      operationId: alive
      summary: Liveness probe. Succeeds while the process responds.
      responses: {"200": *text, 4XX: *failure}
  /readyz:
    get:
      tags: [service]
      operationId: ready
      summary: Readiness probe. Fails until the peer has started with quorum and its voter has rejoined, and after its removal.
      parameters:
        - {name: writes, in: query, allowEmptyValue: true, description: 'With any value or none, it also fails while the peer cannot reach the log', schema: {type: string}}
      responses: {"200": *text, 4XX: *failure, 5XX: *unable}
  /:
    get:
      tags: [service]
      operationId: start
      summary: Redirect a browser to the web UI. Without text/html in Accept, the response is 404.
      responses:
        "302": {description: Location is the web UI.}
        4XX: *failure
  /ui/:
    get:
      tags: [service]
      operationId: page
      summary: Open the web UI. Its static files need no token; the UI prompts for one to load data.
      responses:
        "200": {description: The web UI., content: {text/html: {}}}
        "304": {description: Not modified.}
        4XX: *failure
  /openapi.yaml:
    get:
      tags: [service]
      operationId: description
      summary: Get this OpenAPI document.
      responses:
        "200": {description: The OpenAPI document., content: {application/yaml: {}}}
        "304": {description: Not modified.}
        4XX: *failure

components:
  securitySchemes:
    token: {type: http, scheme: bearer}
  schemas:
    Problem:
      type: object
      required: [code, message, type, title, status, detail]
      properties:
        code: {type: integer, description: 'HTTP status code, as in ipfs-cluster'}
        message: {type: string}
        type: {type: string, description: 'urn:ingestd:error:NAME, or a problem type from the IETF resumable upload draft. See docs/reference/errors.md'}
        title: {type: string}
        status: {type: integer}
        detail: {type: string}
        instance: {type: string}
        request_id: {type: string, description: Identifies the request in the daemon's log}
        expected-offset: {type: integer}
        provided-offset: {type: integer}
    KuboProblem:
      type: object
      required: [Message, Code, Type]
      properties: {Message: {type: string}, Code: {type: integer}, Type: {type: string}}
    Pin:
      type: object
      required: [cid, name, type, allocations, replication_factor_min, replication_factor_max, timestamp]
      properties:
        cid: {type: string}
        name: {type: string}
        type: {enum: [pin, meta-pin, clusterdag-pin, shard-pin]}
        allocations: {type: array, items: {type: string}}
        erasure: {type: string, description: Absent for a replicated pin.}
        shard_size: {type: integer}
        expire_at: {type: string}
        metadata: {type: object, additionalProperties: {type: string}}
        claims: {type: array, items: {$ref: '#/components/schemas/Claim'}, description: Only in the response to a removal.}
    Claim:
      type: object
      required: [name, tags]
      properties:
        name: {type: string}
        version: {type: integer, description: Absent for a plain pin.}
        tags: {type: array, items: {type: string}}
        owner: {type: string}
        removed_until: {type: string, format: date-time, description: Absent unless the claim is removed and can be restored.}
    Health: {enum: [healthy, degraded, unavailable]}
    HealthReport:
      type: object
      required: [health, quorum, cluster_version, issues, notes, roots, shards]
      properties:
        health: {$ref: '#/components/schemas/Health'}
        quorum: {type: boolean}
        cluster_version: {type: integer}
        issues:
          type: array
          description: Worst first. Each issue has a stable code and lists up to 100 roots by cid and name, and up to 100 drafts if any are affected. If disks are affected, disks has the id and path of each, and peers their peers.
          items: {type: object, required: [code, severity, message, remedy, peers, roots]}
        notes: {type: array, items: {type: string}, description: Deployment risks that do not affect health.}
        roots: {type: object, required: [healthy, degraded, unavailable]}
        drafts: {type: object, required: [healthy, degraded, unavailable]}
        shards: {type: object, required: [total, unavailable, under_replicated, over_replicated], description: Also has misplaced if any shard is.}
        distinct_shards: {type: integer, description: 'Unlike shards, includes uploads and restorable roots.'}
        summary: {type: object, required: [causes, data, uploads], description: 'The issues grouped by cause, each with advice and at most one command, and the state of the data and of uploads.'}
        rebalancing: {type: boolean, description: Present while rebalancing is enabled.}
        automatic_redundancy: {type: object, properties: {erasure: {type: string}, replicas_min: {type: integer}, replicas_max: {type: integer}}, description: The default redundancy of this peer. Absent unless it is automatic.}
        restricted: {type: boolean, description: Present if the token is restricted to datasets.}
        erasure_coded_shards: {type: integer}
        disks: {type: object, required: [up, draining, failed, down], description: The number of disks by state. Absent if peers have only data directories.}
        repair:
          type: object
          description: The files that repair and drains still have to write. Absent if there are none.
          required: [files, bytes]
          properties:
            bytes_per_second: {type: integer, description: The average of the last five minutes. Absent if nothing was written.}
            remaining_seconds: {type: integer, description: Absent if unknown.}
        tolerated_failures: {$ref: '#/components/schemas/ToleratedFailures'}
        voters: {type: object, additionalProperties: {type: boolean}, description: Whether the etcd member of each voter works.}
    PinInfo:
      type: object
      required: [cid, name, allocations, created, peer_map]
      properties:
        health: {$ref: '#/components/schemas/Health'}
        size: {type: integer, description: Bytes of file content below a root.}
        replication_factor_min: {type: integer}
        replication_factor_max: {type: integer}
        erasure: {type: string}
        owner_name: {type: string}
        peer_map: {type: object, additionalProperties: {type: object, required: [peername, status]}}
    Peer:
      type: object
      required: [id, peername, version, addresses]
      properties:
        id: {type: string}
        peername: {type: string}
        voter: {type: boolean, description: Absent if the voters are unknown or peers do not manage etcd.}
        quota_bytes: {type: integer, description: The quota of the caller's owner. Only in GET /id.}
        quota_used_bytes: {type: integer, description: What counts against that quota.}
        demoted: {type: boolean, description: Absent unless the peer is excluded from voting.}
        maintenance_until: {type: string, format: date-time, description: Absent unless the peer is in maintenance.}
        error: {type: string, description: Why the responding peer cannot reach this peer. Empty if it is reachable.}
        storage:
          type: object
          required: [capacity_bytes, used_bytes, reserved_bytes, state]
          properties:
            capacity_bytes: {type: integer}
            used_bytes: {type: integer}
            reserved_bytes: {type: integer}
            headroom_bytes: {type: integer, description: Free disk space that is excluded from the capacity.}
            zone: {type: string}
            host: {type: string}
            state: {enum: [up, draining, down]}
            disks: {type: integer, description: The number of disks whose sizes are summed here. Absent for a peer that has only its data directory.}
            failed_disks: {type: integer, description: Absent if none has a fault.}
            unavailable_bytes: {type: integer, description: 'The unused capacity of the failed disks, which is not free. Absent if none has a fault.'}
    Disk:
      type: object
      required: [id, peer, peername, state, capacity_bytes, used_bytes, reserved_bytes, files]
      properties:
        path: {type: string, description: Absent for a data directory.}
        zone: {type: string}
        host: {type: string}
        state: {enum: [up, draining, failed, down], description: A disk is down while its peer is down or unreachable.}
        fault:
          type: object
          required: [kind, detail]
          properties: {kind: {enum: [missing, read-only, errors, hung, foreign, starting]}}
        files: {type: integer, description: 'Replicas, fragments and index files.'}
        encrypted: {enum: ['yes', 'no', unknown], description: Whether it is stored above dm-crypt.}
        spare: {type: boolean, description: Whether its drain is complete. Absent without a drain.}
        repair_files: {type: integer, description: Its files that repair or a drain still has to write elsewhere. Absent if there are none.}
    Upload:
      type: object
      required: [id, state, coordinator, opened, shards_sealed, reserved_bytes]
      properties:
        state: {enum: [open, committed, aborted]}
        owner: {type: string, description: The ID of its owner. Only that owner's tokens or an admin can continue or abort it.}
        offset: {type: integer}
        received: {type: integer, description: 'Bytes received so far, acknowledged or not. Set where the offset is not known.'}
        sealed_bytes: {type: integer, description: 'Block bytes in its sealed shards, including those that it took over. Absent once it has released or committed them.'}
        waiting:
          type: object
          description: >-
            Present while its coordinator is down. In the state aborted, the coordinator can never finish it, but another
            upload can still continue it. It keeps its sealed shards at least until `until`.
          properties:
            since: {type: string, format: date-time}
            until: {type: string, format: date-time}
            note: {type: string, description: 'Its owner and its space, and the commands that continue or release it.'}
        continued_by: {type: string, description: The ID of the open upload that has taken over its sealed shards.}
        streams: {type: array, items: {type: string}, description: The IDs of its streams that still accept data.}
        commit:
          type: object
          description: The progress of a commit with many blocks, if this server is the coordinator. The commit continues when its request times out.
          required: [step, done, total]
          properties:
            step: {type: string, description: '"verifying" counts links, and "indexing" pages of the index.'}
            done: {type: integer}
            total: {type: integer}
        length: {type: integer}
        root: {type: string}
        dataset: {$ref: '#/components/schemas/AddedVersion'}
        last_active: {type: string, format: date-time, description: When its last byte arrived. Absent if the coordinator is unreachable or has restarted.}
        bytes_per_second: {type: integer, description: The recent rate. Absent while no data arrives.}
        seconds_left: {type: integer, description: At that rate. Absent if the length is unknown.}
        idle: {type: boolean, description: 'Its client has gone, or has sent nothing for a minute.'}
        content: {enum: [readable, offline, lost], description: Present once it is committed. Whether its version or draft can be read now.}
        dataset_id: {type: integer, description: The dataset that it writes to. Absent if it creates one.}
        pinned: {type: boolean, description: Present if it has made a version or a plain pin. Whether that is still live.}
        warning: {type: string, description: Present while its root is spread over fewer hosts or zones than usual.}
        error: {$ref: '#/components/schemas/Problem'}
    Edit:
      type: object
      required: [dataset, changed, added, replaced, removed, dry_run]
      properties:
        dataset: {type: string}
        draft: {type: string, description: The draft that was written or committed.}
        draft_id: {type: integer, description: For draft-id. Present for a write to a draft that has not ended since.}
        version: {type: integer, description: The newest version. Absent for a write to a draft and for a dry run that would create one.}
        root: {type: string, description: Absent for a write to a draft.}
        entry: {type: string, description: The CID of what an upload sent.}
        changed: {type: boolean}
        added: {type: integer, description: Files and symlinks. A directory that is moved without a draft counts as one.}
        replaced: {type: integer}
        removed: {type: integer}
        skipped: {type: integer, description: The changes that skip-lost left out.}
        amended: {type: boolean, description: 'Present if only S3 attributes have changed, so that no version has them yet.'}
        dry_run: {type: boolean}
        warning: {type: string, description: Present if the result is spread over fewer hosts or zones than usual.}
    EditTarget:
      type: object
      required: [dataset, path, exists, cid_options_inferred]
      properties:
        dataset: {type: string}
        path: {type: string}
        exists: {type: boolean, description: Whether the dataset exists.}
        id: {type: integer, description: The ID of the dataset. Pass it as dataset-id.}
        version: {type: integer}
        root: {type: string}
        cid_options: {type: string, description: A query string.}
        cid_options_inferred: {type: boolean}
        temporary_drafts: {type: boolean, description: Whether a write may set the parameter temporary.}
        entry:
          type: object
          required: [type]
          properties:
            type: {enum: [file, directory, symlink]}
            cid: {type: string, description: Absent for a directory that the draft changes.}
    Draft:
      type: object
      required: [name, dataset, created, updated, changes, bytes, health]
      properties:
        name: {type: string}
        dataset: {type: string}
        owner: {type: string}
        owner_name: {type: string}
        created: {type: string, format: date-time}
        updated: {type: string, format: date-time}
        changes: {type: integer, description: 'Like bytes, counts a path more than once until its writes are merged.'}
        bytes: {type: integer}
        health: {enum: [healthy, degraded, unavailable]}
        id: {type: integer, description: For draft-id. It changes when the draft is committed or discarded.}
        etag: {type: string, description: For If-Match. It changes with each write.}
        temporary: {type: boolean}
        commit_scheduled: {type: boolean, description: In a listing. Present if the draft is committed automatically and that is not overdue.}
        default: {type: boolean, description: In a listing. Whether a commit or a discard that names no draft takes this one.}
    DraftChanges:
      type: object
      required: [changes]
      properties:
        changes:
          type: array
          items:
            type: object
            required: [change, path, type]
            properties:
              change: {enum: [added, changed, removed]}
              path: {type: string}
              type: {enum: [file, directory, symlink]}
              cid: {type: string}
              size: {type: integer}
              attributes_only: {type: boolean, description: Present if only its S3 attributes have changed.}
        next: {type: string}
    AddSummary:
      type: object
      description: The response to a repeated request with an Idempotency-Key has a warning, and no counts.
      required: [dataset, changed]
      properties:
        dataset: {type: string}
        draft: {type: string}
        draft_id: {type: integer, description: For draft-id. Present for a write to a draft that has not ended since.}
        version: {type: integer, description: Absent for a write to a draft.}
        root: {type: string, description: The CID of that version.}
        url: {type: string, description: 'Reads the file or lists the directory. It is a path below the address of the API.'}
        changed: {type: boolean, description: False if the dataset already had this content.}
        files: {type: integer, description: The files in the request.}
        received_bytes: {type: integer, description: The length of the body.}
        stored_bytes: {type: integer, description: 'The new blocks, before compression and redundancy.'}
        tolerated_failures: {$ref: '#/components/schemas/ToleratedFailures'}
        warning: {type: string}
    DirectoryPage:
      type: object
      required: [node, entries, truncated]
      properties:
        node: {$ref: '#/components/schemas/DirectoryEntry'}
        entries: {type: array, items: {$ref: '#/components/schemas/DirectoryEntry'}}
        truncated: {type: boolean, description: More entries follow.}
    DirectoryEntry:
      type: object
      required: [name, segment, cid, type, size]
      properties:
        name: {type: string}
        segment: {type: string, description: 'The exact name, percent-encoded.'}
        cid: {type: string}
        type: {enum: [file, directory, symlink, unknown]}
        size: {type: integer}
        error: {type: string, description: Why the node cannot be read.}
    AddedVersion:
      type: object
      required: [name, version, created]
      properties:
        name: {type: string}
        version: {type: integer}
        created: {type: boolean, description: False if the root already was the newest version.}
    Shards:
      type: object
      required: [root, cluster_dag, name, replication_factor_min, replication_factor_max, shards]
      properties:
        health: {$ref: '#/components/schemas/Health'}
        required_replicas: {type: integer, description: Readable replicas that a shard needs to be healthy.}
        erasure: {type: string}
        shard_count: {type: integer, description: Includes the shards outside the requested range.}
        other_layouts: {type: boolean, description: Present if some owners of the root use other shards.}
        tolerated_failures: {$ref: '#/components/schemas/ToleratedFailures'}
        shards:
          type: array
          items:
            type: object
            required: [number, cid, blocks, payload_bytes, file_bytes, peers]
            properties:
              state: {enum: [healthy, under_replicated, over_replicated, unavailable]}
              misplaced: {type: boolean, description: Present if the shard lies outside its allocations or could survive more failures.}
              compressed_bytes: {type: integer, description: What the blocks take in the file. Absent for a plain shard.}
              erasure: {type: string, description: Absent unless the shard has fragments.}
              peers:
                type: array
                items:
                  type: object
                  required: [id, name, state]
                  properties:
                    state: {enum: [stored, lost, damaged]}
                    fragment: {type: integer, description: From 0 with data before parity. Absent for a replica.}
                    file: {type: string, description: The CID in the name of the fragment file.}
                    disk: {type: object, required: [id, path], description: The disk of that peer. Absent for its data directory.}
    Capacity:
      type: object
      description: The content that still fits with one redundancy. GET /health/report has it for the default redundancy.
      required: [redundancy, tiers, message, limited_by, bytes_if_empty]
      properties:
        redundancy: {type: object}
        tiers:
          type: array
          description: What fits with the best protection, and then in addition with each weaker one. What fits only because of an outage has its own tier.
          items: {type: object, required: [bytes, tolerated_failures], properties: {bytes: {type: integer}, tolerated_failures: {$ref: '#/components/schemas/ToleratedFailures'}}}
        message: {type: string}
        limited_by: {type: array, description: The servers or disks that end the first tier while others have space., items: {type: string}}
        bytes_after_rebalance: {type: integer, description: 'The first tier after a rebalance, if that was estimated and is clearly larger.'}
        bytes_if_empty: {type: integer}
        refused_bytes: {type: integer, description: The further space that cluster.refuse-weaker-placement excludes.}
        limit: {type: string, description: 'What limits those in limited_by, unless it is their space: inodes, or data_directory if that of the responding server is too full to receive uploads.'}
        moves:
          type: object
          description: Raw bytes that move between disks. The tiers allow for those of drains and repair. Absent if there are none, or if they were not estimated.
          required: [drain_bytes, repair_bytes, rebalance_bytes]
          properties:
            drain_bytes: {type: integer}
            repair_bytes: {type: integer}
            rebalance_bytes: {type: integer}
            drain_stalls: {type: boolean, description: Present if the data of a drain does not fit on the other disks.}
            drain_weakens: {type: boolean, description: Present if it fits only with less protection.}
        lacks_quorum: {type: boolean, description: Present in a plan whose figures may be outdated.}
        omits_offline_space: {type: boolean, description: Present if a server or disk is down.}
        limited_by_quota: {type: boolean, description: "Present if the quota of a restricted token's owner ends the tiers."}
        zone_alternative: {$ref: '#/components/schemas/ToleratedFailures', description: 'Present if new shards survive no zone, although they could at the cost of a server.'}
    ToleratedFailures:
      type: object
      description: Further failures that leave the data readable in the worst case. Absent if it is already unreadable.
      required: [hosts, zones]
      properties: {hosts: {type: integer}, zones: {type: integer}, disks: {type: integer, description: Absent if peers have only data directories.}}
    Dataset:
      type: object
      required: [root, name, created, logical_bytes, stored_bytes, unique_bytes, redundancy, health, shards, shards_by_peer, converting_shards, prunable]
      properties:
        owner: {type: string}
        expire_at: {type: string}
        logical_bytes: {type: integer, description: Bytes of file content.}
        stored_bytes: {type: integer, description: Block bytes in its shards after compression and before replication or parity.}
        uncompressed_bytes: {type: integer, description: What stored_bytes would be without compression. Absent unless a shard is compressed.}
        verified_at: {type: string, format: date-time, description: 'The oldest verification of its shard files, by a scrub or by their write. Absent in lists, and if it is unknown.'}
        pending_compression_shards: {type: integer, description: Shards that compaction has yet to compress or decompress. Absent if there are none.}
        unique_bytes: {type: integer, description: The part of stored_bytes in shards that no other root uses.}
        files: {type: integer, description: Absent if the upload did not count them.}
        redundancy: {type: object, properties: {erasure: {type: string}, replicas_min: {type: integer}, replicas_max: {type: integer}}}
        shared_redundancy: {type: array, description: What is in effect instead for shards that others use too. Absent if there is no difference., items: {type: object, properties: {erasure: {type: string}, replicas_min: {type: integer}, replicas_max: {type: integer}}}}
        health: {$ref: '#/components/schemas/Health'}
        shards: {type: object, required: [total, unavailable, under_replicated, over_replicated], description: Also has misplaced if any shard is.}
        shards_by_peer: {type: object, additionalProperties: {type: integer}}
        tolerated_failures: {$ref: '#/components/schemas/ToleratedFailures'}
        prunable: {type: boolean, description: 'False if the root is tagged, or also belongs to another dataset, pin or owner.'}
        owner_name: {type: string}
        version: {type: integer, description: Absent for a pin without a name.}
        tags: {type: array, items: {type: string}}
    CatalogEntry:
      type: object
      required: [name, created, policy, versions, removed_versions, tags]
      properties:
        owner: {type: string}
        owner_name: {type: string}
        policy:
          type: object
          description: What new versions inherit. An absent option has the daemon's default.
          required: [allocations, metadata]
          properties:
            redundancy: {type: object, properties: {erasure: {type: string}, replicas_min: {type: integer}, replicas_max: {type: integer}}}
            automatic: {type: boolean, description: Present if the cluster has chosen the redundancy.}
            shard_size: {type: integer}
            compress: {type: boolean}
            auto_commit_seconds: {type: number}
            lock_for_seconds: {type: number}
            keep_for_seconds: {type: number}
            retention: {type: object, required: [keep_last, keep_daily, keep_weekly, keep_monthly], description: It can also have keep_hourly and keep_within_seconds.}
        versions: {type: integer, description: The number of live versions.}
        id: {type: integer, description: Identifies the dataset across renames. Absent if it is removed.}
        last_version: {type: integer, description: The highest number that a version has had.}
        usage: {type: object, required: [newest, older, drafts, removed], additionalProperties: {type: integer}, description: 'With usage=true, the bytes that it stores, as a quota counts them.'}
        draft_bytes: {type: integer, description: 'The size of the files in its drafts, multipart uploads and imports.'}
        skipped_versions: {type: array, items: {type: array, items: {type: integer}}, description: 'Lower numbers that no version has had, as pairs of inclusive bounds.'}
        tags: {type: object, additionalProperties: {type: integer}, description: The version of each tag.}
        latest: {$ref: '#/components/schemas/CatalogVersion'}
        drafts: {type: array, items: {type: string}, description: The names of the drafts. Absent if there is none.}
    CatalogVersion:
      type: object
      required: [version, pin, message, tags, metadata]
      properties:
        version: {type: integer}
        pin: {$ref: '#/components/schemas/Dataset'}
        author: {type: string, description: The ID of the token that added the version.}
        batch: {type: string, description: Versions with the same value come from one add.}
        cid_options: {type: string, description: 'The options that determined the CIDs, as a query string.'}
        attributes: {type: string, description: A digest of the attributes and change times of its files. Absent if it has none.}
        amended_attributes: {type: string, description: The digest after edits that changed only attributes.}
        amended_at: {type: string, description: The time of the last such edit.}
        author_label: {type: string, description: The label of the author's token.}
        author_name: {type: string, description: The name of the owner of the author's token.}
        attributes_provisional: {type: boolean, description: Present while mirror may replace the attributes with those of the original.}
        removed_until: {type: string, description: The end of the undo window of a removed version.}
        removed_at: {type: string, description: "In a list of removed versions, while the audit trail has the removal."}
        removed_by: *auditActor
        locked_until: {type: string, description: Present while the version is locked.}
        original_date: {type: string, description: Present while the date of the version is in doubt. It is the date before any correction of the clock.}
        kept: {type: boolean}
        warning: {type: string, description: 'After a tag or a lock, if the version lacks S3 attributes that were changed after it.'}
        reasons: {type: array, items: {enum: [last, within, hourly, daily, weekly, monthly, tagged, locked, newest-permanent, last-to-expire, newest-with-files, date-in-doubt, newest-available, shared, same-add, removed-earlier]}}
    Resolution:
      type: object
      required: [root, path]
      properties:
        name: {type: string, description: Absent for a CID.}
        owner: {type: string}
        version: {type: integer, description: Absent for a CID.}
        drafts: {type: array, items: {type: string}, description: 'The names of the drafts, if there are any and the version is the newest.'}
        incomplete: {type: boolean, description: 'Present if the reference names no version, and the dataset has uncommitted S3 objects for which no commit is scheduled.'}
    Fetch:
      type: object
      required: [id, cid, name, state, created, blocks, bytes]
      properties:
        state: {enum: [queued, fetching, pinned, failed, cancelled]}
        error: {type: string}
        error_code: {type: string}
    Import:
      type: object
      required: [id, source, dataset, path, state, created, updated, objects, bytes, fetched_objects, fetched_bytes, unchanged, removed, units, completed_units, peers, failed, failures, skipped, skips]
      properties:
        state: {enum: [listing, fetching, committing, done, incomplete, failed, cancelled]}
        failures: {type: array, description: The first 100, items: {type: object, required: [path, reason]}}
        owner: {type: string}
        warned: {type: integer, description: Objects that were stored with a warning}
        warnings: {type: array, description: The first 100, items: {type: object, required: [path, reason]}}
        kept_bytes: {type: integer, description: What an ended import keeps for a rerun}
        error: {type: string}
        error_code: {type: string}
        version: {type: integer}
        root: {type: string}
        changed: {type: boolean, description: Whether the version is new}
    Compaction:
      type: object
      required: [all, dry_run, running, shards, copied_bytes, reclaimed_bytes, postponed_shards]
      properties: {error: {type: string}}

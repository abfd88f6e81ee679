// The multipart body of an upload, read from the selected files.
//
// A Blob of the files would be simpler, but Firefox sends the current bytes of a file that has changed, under its former
// size. Only reading a file to its end shows its current length.

/** A piece ends at this size, or after this time, so that the progress of many small files is visible. */
const PIECE_BYTES = 32 << 20;
const PIECE_MILLISECONDS = 1000;

/** A file is no longer what the user selected. Retrying cannot help. */
export class FileChanged extends Error {
  constructor(path, cause) {
    super(`${path} has changed since you selected it, or cannot be read. Nothing was stored. Select the files again.`, { cause });
  }
}

export class MultipartBody {
  #parts;
  #signal;
  #chunks = null;
  /** The bytes that were read last, and their offset. */
  #piece = new Uint8Array();
  #pieceOffset = 0;

  /** @param entries `{path, file}` in depth-first order; a directory has no file. */
  constructor(entries, signal) {
    const boundary = `ingest-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
    this.type = `multipart/form-data; boundary=${boundary}`;
    this.#parts = [...entries.flatMap((entry) => partsOf(entry, boundary)), textPart(`--${boundary}--\r\n`)];
    this.size = this.#parts.reduce((sum, part) => sum + part.size, 0);
    this.#signal = signal;
  }

  /**
   * Returns at most `limit` bytes at an offset. The bytes after a file are returned only if it had its size.
   *
   * @throws {FileChanged}
   */
  async read(offset, limit) {
    const end = this.#pieceOffset + this.#piece.length;
    if (offset < this.#pieceOffset || offset >= end) {
      // After a failure, the daemon can ask for earlier bytes.
      if (offset !== end) await this.close();
      this.#chunks ??= chunksFrom(offset, this.#parts, this.#signal);
      this.#piece = await nextPiece(this.#chunks);
      this.#pieceOffset = offset;
    }
    return this.#piece.subarray(offset - this.#pieceOffset).subarray(0, limit);
  }

  /** Closes the file that is being read. */
  async close() {
    await this.#chunks?.return();
    this.#chunks = null;
  }
}

/** A part is `{size, chunks}`, where `chunks()` iterates over its bytes. */
function partsOf({ path, file }, boundary) {
  const head = textPart(`--${boundary}\r\nContent-Disposition: form-data; name="file"; filename="${encodeURIComponent(path)}"\r\n`
    + `Content-Type: application/${file ? "octet-stream" : "x-directory"}\r\n\r\n`);
  return [head, ...(file ? [{ size: file.size, chunks: () => chunksOfFile(path, file) }] : []), textPart("\r\n")];
}

/** @param text ASCII. */
const textPart = (text) => ({ size: text.length, chunks: () => [new TextEncoder().encode(text)] });

async function* chunksOfFile(path, file) {
  let [reader, remaining] = [null, file.size];
  try {
    reader = file.stream().getReader();
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      remaining -= next.value.length;
      if (remaining < 0) break;
      yield next.value;
    }
  } catch (error) {
    reader = null;
    throw new FileChanged(path, error);
  } finally {
    await reader?.cancel();
  }
  if (remaining !== 0) throw new FileChanged(path);
}

async function* chunksFrom(offset, parts, signal) {
  let position = 0;
  for (const part of parts) {
    // A file that ends exactly at the offset may not have been read to its end.
    if (position + part.size < offset) {
      position += part.size;
      continue;
    }
    for await (const chunk of part.chunks()) {
      signal.throwIfAborted();
      if (position + chunk.length > offset) yield chunk.subarray(Math.max(0, offset - position));
      position += chunk.length;
    }
  }
}

async function nextPiece(source) {
  const deadline = performance.now() + PIECE_MILLISECONDS;
  const chunks = [];
  let size = 0;
  do {
    const { done, value } = await source.next();
    if (done) break;
    chunks.push([value, size]);
    size += value.length;
  } while (size < PIECE_BYTES && performance.now() < deadline);
  const piece = new Uint8Array(size);
  for (const [chunk, offset] of chunks) piece.set(chunk, offset);
  return piece;
}

// Sends files as one resumable multipart upload (RFC 0009).
import { APIError, authorization, get, request, url } from "../api.js";
import { FileChanged, MultipartBody } from "./body.js";

const LARGEST_REQUEST = 64 << 20;
const SMALLEST_REQUEST = 256 << 10;
const RETRY_LIMIT = 10;

/**
 * Uploads entries and returns the final status. A failed or cancelled upload is aborted.
 *
 * @param entries `{path, file}` in depth-first order; a directory has no file.
 * @param destination.query Parameters of `POST /uploads`.
 * @param destination.dataset The catalog entry, if there is one. The upload goes to that dataset even after a rename.
 * @param onProgress Called with the bytes sent, the total, and the error while waiting to retry.
 */
export async function upload(entries, { query, dataset }, signal, onProgress) {
  const body = new MultipartBody(entries, signal);
  const path = await open(query, {
    "Content-Type": body.type, "Upload-Length": body.size, ...(dataset?.id && { "Upload-Dataset": dataset.id }),
  });
  // If this request fails too, the lease releases the upload's space.
  const abort = () => request(path, {}, { method: "DELETE", keepalive: true }).catch(console.warn);
  addEventListener("pagehide", abort);
  try {
    await send(path, body, signal, onProgress);
    return await get(path);
  } catch (error) {
    await abort();
    throw error;
  } finally {
    removeEventListener("pagehide", abort);
    await body.close();
  }
}

async function open(query, headers) {
  try {
    const response = await request("/uploads", { ...query, format: "multipart" }, { method: "POST", headers });
    return `/uploads/${response.headers.get("Upload-ID")}`;
  } catch (error) {
    // A base only saves space, so an unusable one must not prevent the upload.
    if (query.base && error instanceof APIError) return open({ ...query, base: null }, headers);
    throw error;
  }
}

async function send(path, body, signal, onProgress) {
  let [offset, requestSize, failures] = [0, LARGEST_REQUEST, 0];
  for (;;) {
    let hasResumed = false;
    try {
      if (failures > 0) {
        const { headers } = await request(path, {}, { method: "HEAD", signal });
        if (headers.get("Upload-Complete") === "?1") return;
        offset = Number(headers.get("Upload-Offset"));
        hasResumed = true;
      }
      const content = await body.read(offset, requestSize);
      const end = offset + content.length;
      await patch(path, content, offset, end === body.size, signal, (sent) => onProgress(offset + sent, body.size));
      if (end === body.size) return;
      [offset, failures] = [end, 0];
    } catch (error) {
      signal.throwIfAborted();
      failures += 1;
      if (failures > RETRY_LIMIT || !isTransient(error)) throw error;
      // A proxy that limits request bodies responds with 413, or just closes the connection every time.
      if (error.status === 413 || (hasResumed && !error.status)) {
        requestSize = Math.max(SMALLEST_REQUEST, requestSize / 4);
      }
      onProgress(offset, body.size, error);
      await pause(Math.min(30_000, 250 * 2 ** failures), signal);
    }
  }
}

const isTransient = (error) =>
  (error instanceof APIError ? [408, 413, 429, 502, 503, 504].includes(error.status) : !(error instanceof FileChanged));

function pause(milliseconds, signal) {
  return new Promise((resolve) => {
    setTimeout(resolve, milliseconds);
    signal.addEventListener("abort", resolve, { once: true });
  });
}

/** Uses XMLHttpRequest because fetch does not report upload progress. */
function patch(path, content, offset, isLast, signal, onProgress) {
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const xhr = new XMLHttpRequest();
    const cancel = () => xhr.abort();
    const headers = {
      ...authorization(), "Content-Type": "application/partial-upload",
      "Upload-Offset": offset, "Upload-Complete": isLast ? "?1" : "?0",
    };
    xhr.open("PATCH", url(path));
    for (const [name, value] of Object.entries(headers)) xhr.setRequestHeader(name, value);
    xhr.upload.onprogress = (event) => onProgress(event.loaded);
    xhr.onloadend = () => {
      signal.removeEventListener("abort", cancel);
      if (xhr.status === 0) reject(new Error("the connection failed"));
      else if (xhr.status >= 300) reject(new APIError(xhr.status, xhr.responseText));
      else resolve();
    };
    signal.addEventListener("abort", cancel);
    xhr.send(content);
  });
}

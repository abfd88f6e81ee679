// Open uploads, moves and repairs on all peers.
import { get, list } from "./api.js";
import { cell, fill, make, note, table } from "./dom.js";
import { bytes, number, peerName, short } from "./format.js";

/** Limits the requests per poll for uploads that other peers coordinate. */
const DETAIL_LIMIT = 16;

/** The offsets at the previous poll, by upload ID. */
let previous = { time: 0, offsets: new Map() };

/** A single-request upload has no acknowledged offset. */
const offsetOf = (upload) => upload.offset ?? upload.received;

export async function updateActivity(peers) {
  const uploads = await list("/uploads");
  const remote = uploads.filter((upload) => offsetOf(upload) == null).slice(0, DETAIL_LIMIT);
  // If a coordinator is unreachable, its row shows "unknown".
  await Promise.allSettled(remote.map(async (upload) => Object.assign(upload, await get(`/uploads/${upload.id}`))));
  const time = performance.now();
  fill("uploads", uploads.length === 0
    ? note("No uploads, moves or repairs in progress.")
    : table(["Name", "Coordinator", "Received", "Progress", "Rate", "Shards", "Reserved"],
      uploads.map((upload) => row(upload, peers, (time - previous.time) / 1000))));
  previous = { time, offsets: new Map(uploads.map((upload) => [upload.id, offsetOf(upload)])) };
}

function row(upload, peers, seconds) {
  const offset = offsetOf(upload);
  const rate = (offset - previous.offsets.get(upload.id)) / seconds;
  return make("tr", {},
    cell(upload.name || short(upload.id)),
    cell(peerName(peers, upload.coordinator)),
    cell(offset == null ? "unknown" : bytes(offset), upload.length != null && ` of ${bytes(upload.length)}`),
    cell(offset != null && upload.length > 0 && make("progress", { max: upload.length, value: offset })),
    cell(rate >= 0 && `${bytes(rate)}/s`),
    cell(number(upload.shards_sealed)),
    cell(bytes(upload.reserved_bytes)));
}

// Compares two trees through `GET /entries`. Subtrees with equal CIDs are not read.
import { get } from "./api.js";
import { joinPath } from "./format.js";
import { isDotSegment } from "./view.js";

const isDirectory = (entry) => entry.type === "directory";

/**
 * Yields `{change, path, before, after}` with a percent-encoded path, and null after each round of requests, so that
 * the caller can pause. An added or removed directory is one change.
 */
export async function* differences(roots, signal, path = "") {
  if (roots[0] === roots[1]) return;
  // Listings are in name or hash order, so an entry waits here until the other side lists its name.
  const sides = roots.map((root) => ({ root, offset: 0, hasMore: true, unmatched: new Map() }));
  const [older, newer] = sides;
  let isExplained = false;
  while (sides.some((side) => side.hasMore)) {
    await Promise.all(sides.filter((side) => side.hasMore).map((side) => readPage(side, path, signal)));
    yield null;
    if (!isDirectory(older.node) || !isDirectory(newer.node)) break;
    for (const segment of new Set([...older.unmatched.keys(), ...newer.unmatched.keys()].sort())) {
      const [before, after] = sides.map((side) => side.unmatched.get(segment));
      if ((!before && older.hasMore) || (!after && newer.hasMore)) continue;
      for (const side of sides) side.unmatched.delete(segment);
      if (before?.cid === after?.cid) continue;
      isExplained = true;
      const below = joinPath(path, segment);
      if (before && after && isDirectory(before) && isDirectory(after) && !isDotSegment(segment)) {
        yield* differences(roots, signal, below);
      } else {
        yield { change: before ? (after ? "changed" : "removed") : "added", path: below, before, after };
      }
    }
  }
  // The root is a file, or a directory differs only in its own metadata or encoding.
  if (!isExplained) yield { change: "changed", path, before: older.node, after: newer.node };
}

async function readPage(side, path, signal) {
  const { node, entries, truncated } = await get(`/entries/${joinPath(side.root, path)}`, { offset: side.offset }, { signal });
  for (const entry of entries) side.unmatched.set(entry.segment, entry);
  Object.assign(side, { node, offset: side.offset + entries.length, hasMore: truncated });
}

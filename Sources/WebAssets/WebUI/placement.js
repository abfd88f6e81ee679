// What the API says of peers and roots, and what follows from it. Nothing here knows of the page.

/** What a shard has of the copies that were asked for, the worst first. */
export const LOST = 0, SHORT = 1, SURPLUS = 2, FINE = 3;

/** The roots, each with what its shards are worth while some peers are gone.
 *
 * @param tables Lines of `GET /shards`.
 * @param peerCount Members, for roots that are to be on all of them.
 * @param gone IDs of peers that are taken for lost, besides those that are.
 * @returns Roots with `states`, one for each shard, and `worst`; those that lack most come first.
 */
export function judge(tables, peerCount, gone) {
  const roots = tables.map((table) => {
    const least = table.required_replicas;
    const most = wanted(table.replication_factor_max, peerCount);
    const states = new Uint8Array(table.shards.length);
    let worst = FINE;
    table.shards.forEach((shard, number) => {
      let live = 0;
      for (const copy of shard.peers) if (copy.state === "stored" && !gone.has(copy.id)) live += 1;
      const state = live === 0 ? LOST : live < least ? SHORT : live > most ? SURPLUS : FINE;
      states[number] = state;
      worst = Math.min(worst, state);
    });
    return { ...table, states, worst };
  });
  const rank = (root) => Math.min(root.worst, SURPLUS);
  return roots.sort((a, b) => rank(a) - rank(b) || !a.name - !b.name || compare(a.name, b.name) || compare(a.root, b.root));
}

const wanted = (factor, peerCount) => (factor < 0 ? peerCount : factor);
const compare = (a, b) => (a < b ? -1 : a > b ? 1 : 0);

/** How many roots can be read whole, of those how many lack copies, and how many are lost. */
export function count(roots) {
  const counts = { readable: 0, short: 0, lost: 0, shards: 0, shortShards: 0, lostShards: 0 };
  for (const root of roots) {
    if (root.worst === LOST) counts.lost += 1; else counts.readable += 1;
    if (root.worst === SHORT) counts.short += 1;
    counts.shards += root.states.length;
    for (const state of root.states) {
      if (state === LOST) counts.lostShards += 1;
      if (state === SHORT) counts.shortShards += 1;
    }
  }
  return counts;
}

/** Peers by zone, in the order of zones and names. */
export function byZone(peers) {
  const zones = new Map();
  const sorted = [...peers].sort((a, b) => compare(a.peername, b.peername) || compare(a.id, b.id));
  for (const peer of sorted) {
    const zone = peer.storage?.zone ?? "";
    if (!zones.has(zone)) zones.set(zone, []);
    zones.get(zone).push(peer);
  }
  return [...zones].sort(([a], [b]) => compare(a, b));
}

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/** A number of bytes for people. */
export function bytes(count) {
  let unit = 0;
  while (count >= 1024 && unit < UNITS.length - 1) { count /= 1024; unit += 1; }
  return `${unit === 0 || count >= 100 ? Math.round(count) : count.toFixed(1)} ${UNITS[unit]}`;
}

/** "1 shard", "2 shards". */
export const number = (count, noun) => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

/** The beginning and the end of a CID: two of them differ in either. */
export const short = (cid) => (cid.length > 20 ? `${cid.slice(0, 9)}…${cid.slice(-7)}` : cid);

// The cluster as servers, peers and disks, with their state and the failure preview applied.
import { list } from "./api.js";
import { compareText, short } from "./format.js";
import { use } from "./resources.js";
import { setView, view } from "./view.js";

/** Shares of the capacity. The health report uses the second one too. */
const FILLING = 0.8;
const NEARLY_FULL = 0.9;

/** The present disks. The list can be long, so only the views that show disks request it. */
export function useDisks(peers) {
  return peers.some((peer) => peer.storage.disks) ? use("disks", () => list("/disks")) : {};
}

/** The peers in display order. `disks` is empty for a peer that has only its data directory. */
export function describePeers(peers, report, disks = []) {
  const unreachable = report?.issues.filter((issue) => issue.code === "peer_unreachable")
    .flatMap((issue) => issue.peers) ?? [];
  const disksByPeer = Map.groupBy(disks, (disk) => disk.peer);
  return peers.map((peer) => {
    const state = unreachable.includes(peer.id) ? "unreachable" : peer.storage.state;
    const name = peer.peername || short(peer.id);
    const isOffline = state === "down" || state === "unreachable";
    const isGone = isOffline || view.without.includes(peer.id);
    const own = (peer.storage.disks && disksByPeer.get(peer.id)) || [];
    const prefix = commonDirectory(own.map((disk) => disk.path).filter(Boolean));
    return {
      ...peer, state, name, isOffline, isGone, zone: peer.storage.zone ?? "", isVoter: peer.id in (report?.voters ?? {}),
      disks: own.map((disk) => describeDisk(disk, prefix, name, isGone)),
    };
  }).sort((a, b) => compareText(a.zone, b.zone) || compareText(hostOf(a), hostOf(b)) || compareText(a.name, b.name));
}

/** The API gives only the present state of a disk, which a past view must not show. */
function describeDisk(disk, prefix, peerName, isPeerGone) {
  const path = disk.path ?? "data directory";
  const label = disk.path?.slice(prefix.length) ?? "data";
  const isFailed = !view.at && disk.state === "failed";
  return { ...disk, path, label, name: `${peerName}:${path}`, isGone: isPeerGone || isFailed || view.without.includes(disk.id) };
}

/** "/mnt/" for /mnt/d1 and /mnt/d2. */
function commonDirectory([first = "", ...others]) {
  let end = first.lastIndexOf("/");
  while (end > 0 && !others.every((path) => path.startsWith(first.slice(0, end + 1)))) end = first.lastIndexOf("/", end - 1);
  return first.slice(0, end + 1);
}

const hostOf = (peer) => peer.storage.host || peer.name;

/** Groups the peers by host. A peer without a host is a server of its own. */
export const serversOf = (peers) => [...Map.groupBy(peers, (peer) => peer.storage.host || peer.id)]
  .map(([id, members]) => ({ id, name: members.length > 1 ? id : members[0].name, zone: members[0].zone, peers: members }));

/** A peer is called a server, unless a server runs several. */
export const peerNoun = (peers) => (serversOf(peers).length < peers.length ? "peer" : "server");

/** As on terminals, a server whose drain is complete is "drained". */
export const stateName = (peer) => (peer.state === "draining" && peer.storage.spare ? "drained" : peer.state);

/** What placement views depend on. Capacity is left out because it changes constantly. */
export const peerKeys = (peers) => peers.map((peer) =>
  [peer.id, peer.name, peer.storage.host, peer.isGone, peer.disks.map((disk) => [disk.id, disk.path, disk.isGone])]);

/** @param storage A disk, or the `storage` of a peer. */
export function space(storage) {
  const { capacity_bytes: capacity, used_bytes: used, reserved_bytes: reserved, headroom_bytes: headroom = 0 } = storage;
  const share = capacity > 0 ? (used + reserved) / capacity : 1;
  const level = share > NEARLY_FULL ? "full" : share > FILLING ? "filling" : "";
  const free = Math.max(0, capacity - used - reserved - (storage.unavailable_bytes ?? 0));
  return { capacity, used, reserved, headroom, share, level, free };
}

/** The free space on those disks of a peer that are up. */
export const usableSpace = (peer) => (peer.disks.length > 0 && !view.at ? peer.disks : [peer.storage])
  .filter((storage) => !peer.isOffline && storage.state === "up").reduce((sum, storage) => sum + space(storage).free, 0);

export const isPreviewed = (ids) => ids.every((id) => view.without.includes(id));

/** Adds peers or disks to the failure preview, or removes them if all are in it. */
export function togglePreview(ids) {
  const others = view.without.filter((id) => !ids.includes(id));
  setView({ without: isPreviewed(ids) ? others : [...others, ...ids] });
}

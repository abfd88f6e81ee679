// Cards of servers and peers, with their capacity, their disks and the controls of the failure preview.
import { link, make, render } from "./dom.js";
import { bytes, counted } from "./format.js";
import { isPreviewed, serversOf, space, stateName, togglePreview, usableSpace } from "./servers.js";
import { address, scenario, view } from "./view.js";

/** With more disks in the cluster, their tiles are small and have no text. */
const LABELLED_DISK_LIMIT = 96;
const DISK_SYMBOLS = { failed: "✕", draining: "↓", down: "–" };

export function showServerCards(id, peers) {
  const zones = Map.groupBy(serversOf(peers), (server) => server.zone);
  const isLabelled = peers.flatMap((peer) => peer.disks).length <= LABELLED_DISK_LIMIT;
  render(id, peers, () => [...zones].map(([zone, servers]) => make("div", { class: `zone ${isLabelled ? "labelled" : ""}` },
    [...zones.keys()].some(Boolean) && make("h3", {}, zone || "No zone"),
    make("div", { class: "tanks" }, servers.map(serverCard)))));
}

export const previewBox = (ids, name) => make("input", {
  type: "checkbox", "data-key": `without ${ids}`, checked: isPreviewed(ids),
  "aria-label": `Preview the failure of ${name}`, onchange: () => togglePreview(ids),
});

function serverCard({ name, peers }) {
  if (peers.length === 1) return peerCard(peers[0]);
  const offline = peers.filter((peer) => peer.isOffline).length;
  return make("div", { class: `server ${peers.every((peer) => peer.isGone) ? "gone" : ""}`, "data-server": name },
    make("label", { class: "bar" }, previewBox(peers.map((peer) => peer.id), name), make("strong", {}, name),
      offline > 0 && make("strong", { class: "alarm" }, offline === peers.length ? "down" : `${counted(offline, "peer")} down`)),
    make("div", { class: "tanks" }, peers.map(peerCard)));
}

function usageText(storage) {
  const { capacity, used, reserved, headroom, free } = space(storage);
  return `${bytes(used)} used, ${bytes(reserved)} reserved, ${bytes(free)} free of ${bytes(capacity)}`
    + (headroom ? `, ${bytes(headroom)} headroom` : "");
}

export function usageBar(storage) {
  const { capacity, used, reserved, headroom, level } = space(storage);
  const segment = (name, value) =>
    value > 0 && make("div", { class: name, style: `width: ${Math.min(100, value / (capacity + headroom) * 100)}%` });
  return make("div", { class: `level ${level}`, role: "img", "aria-label": usageText(storage) },
    segment("used", used), segment("reserved", reserved), segment("headroom", headroom));
}

function peerCard(peer) {
  const { share, level } = space(peer.storage);
  const disks = view.at ? [] : peer.disks;
  const classes = `tank note ${level} ${peer.isGone ? "gone" : ""} ${disks.length > 0 ? "has-disks" : ""}`;
  return make("div", { class: classes, "data-peer": peer.id, title: `${peer.id}\n${usageText(peer.storage)}` },
    previewBox([peer.id], peer.name),
    link(address({ page: "peers", peer: peer.id, ...scenario() }), peer.name,
      { "data-key": peer.id, "aria-current": String(view.peer === peer.id) }),
    usageBar(peer.storage),
    peer.state === "up" ? `${bytes(usableSpace(peer))} free, raw` : make("strong", { class: "alarm" }, stateName(peer)),
    peer.maintenance_until && " · maintenance",
    peer.isVoter && " · voter",
    peer.storage.failed_disks > 0 && [" · ", make("strong", { class: "alarm" }, counted(peer.storage.failed_disks, "failed disk"))],
    level && make("strong", { class: "share" }, level === "full" && "Nearly full: ", `${Math.floor(share * 100)}%`, level !== "full" && " used"),
    disks.length > 0 && make("div", { class: "disks" }, disks.map(diskTile)));
}

/** Tiles are no tab stops; the table of a peer's disks has the same controls. */
function diskTile(disk) {
  const { share, level } = space(disk);
  const label = `${disk.name}: ${disk.spare ? "drained" : disk.state}, ${usageText(disk)}`;
  const attributes = {
    class: `disk ${disk.state} ${level}`, style: `--share: ${Math.min(100, share * 100)}%`, title: label, "aria-label": label,
    "data-key": `disk ${disk.id}`, tabindex: -1, "aria-pressed": String(isPreviewed([disk.id])),
    // The ID of a data directory means its whole peer.
    onclick: () => togglePreview([disk.id]),
  };
  return make("button", attributes,
    make("span", { class: "label" }, disk.label),
    make("span", { class: "label size" }, bytes(disk.capacity_bytes).replace(/(\d\d)\.\d+/, "$1")),
    DISK_SYMBOLS[disk.state] ?? make("span", { class: "label" }, `${Math.floor(share * 100)}%`));
}

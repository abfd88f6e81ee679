// The servers page: totals, a card for each server, their connections, the details of one peer, and the failure preview.
import { get } from "./api.js";
import { previewBox, showServerCards, usageBar } from "./cards.js";
import { columnTable } from "./columns.js";
import { cell, element, facts, failure, link, make, note, render, renderLoaded, table } from "./dom.js";
import { bytes, counted, date, endpoint, latency, number, peerName, tolerance } from "./format.js";
import { useHealth } from "./health.js";
import { showRepair } from "./repair.js";
import { use } from "./resources.js";
import { peerNoun, serversOf, space, stateName, usableSpace, useDisks } from "./servers.js";
import { address, scenario, setView, view } from "./view.js";

const DISK_COLUMNS = {
  path: {
    title: "Disk",
    content: (disk) => [
      make("span", { title: disk.id }, disk.path),
      disk.fault && make("div", { class: "note alarm" }, [disk.fault.kind, disk.fault.detail].filter(Boolean).join(": ")),
    ],
  },
  state: { title: "State", content: (disk) => make("span", { class: `badge ${disk.state}` }, disk.spare ? "drained" : disk.state) },
  usage: { title: "Usage", isOptional: true, content: usageBar },
  used: { title: "Used", isNumber: true, content: (disk) => bytes(disk.used_bytes) },
  capacity: { title: "Size", isNumber: true, isOptional: true, content: (disk) => bytes(disk.capacity_bytes) },
  files: { title: "Files", isNumber: true, isOptional: true, content: (disk) => number(disk.files) },
  repair: {
    title: "To rewrite", help: "Files that repair or a drain still has to write elsewhere", isNumber: true, isOptional: true,
    content: (disk) => (disk.repair_files ? number(disk.repair_files) : "–"),
  },
  preview: { title: "Preview", content: (disk) => disk.id !== disk.peer && previewBox([disk.id], disk.name) },
};

/** Every server probes every other, so this is repeated less often than other requests. */
const PROBE_INTERVAL = 15_000;

let shownPeer = "";

export function showPeers(peers) {
  const report = view.at ? null : useHealth().value;
  const { error } = useDisks(peers);
  render("totals", [peers, report?.tolerated_failures, error?.message], () => [totals(peers, report), error && error.status !== 403 && failure(error)]);
  showRepair("server-repair", peers, false);
  showServerCards("peers", peers);
  showConnections(peers, report);
  const peer = peers.find((candidate) => candidate.id === view.peer);
  element("peer").hidden = !view.peer;
  render("peer", peer, () => (peer ? details(peer, peerNoun(peers)) : note("This server is not a member of the cluster.")));
  if (view.peer && view.peer !== shownPeer) requestAnimationFrame(() => element("peer").scrollIntoView({ block: "nearest" }));
  shownPeer = view.peer;
}

const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);
const diskCount = (peer) => peer.storage.disks ?? 1;

/** A number, followed by the counts of faults that are not 0. */
const withFaults = (count, faults) => [number(count), Object.entries(faults).filter(([, affected]) => affected > 0)
  .map(([fault, affected]) => [" · ", make("strong", { class: "alarm" }, `${number(affected)} ${fault}`)])];

function totals(peers, report) {
  const servers = serversOf(peers);
  const [online, offline] = [peers.filter((peer) => !peer.isOffline), peers.filter((peer) => peer.isOffline)];
  return facts({
    "Servers": withFaults(servers.length, { down: servers.filter((server) => server.peers.every((peer) => peer.isOffline)).length }),
    "Peers": peers.length !== servers.length && withFaults(peers.length, { down: offline.length }),
    "Disks": withFaults(sum(peers, diskCount),
      { failed: sum(online, (peer) => peer.storage.failed_disks ?? 0), down: sum(offline, diskCount) }),
    "Raw size": bytes(sum(peers, (peer) => peer.storage.capacity_bytes)),
    "Raw used": bytes(sum(peers, (peer) => peer.storage.used_bytes)),
    "Raw free on disks that are up": bytes(sum(peers, usableSpace)),
    "All readable data survives": report?.tolerated_failures && tolerance(report.tolerated_failures),
  });
}

/** Like the disks, the connections are not shown to a token that is restricted to datasets. */
function showConnections(peers, report) {
  const isShown = peers.length > 1 && Boolean(report) && !report.restricted;
  element("connections").parentElement.hidden = !isShown;
  if (!isShown) return;
  const query = [peers.map((peer) => [peer.id, peer.state]), Math.floor(performance.now() / PROBE_INTERVAL)];
  const resource = use("connections", (signal) => get("/health/connections", {}, { signal }), { query, isLive: false });
  renderLoaded("connections", resource, ({ servers, findings, connected }) => [
    findings.map((finding) => make("p", { class: !connected && "alarm" }, finding)),
    make("div", { class: "links", "data-key": "links" }, table(["From \\ To", ...servers.map((server) => server.name)],
      servers.map((source) => make("tr", {}, cell(make("strong", {}, source.name)), servers.map((target) => linkCell(source, target)))))),
  ]);
}

function linkCell(source, target) {
  if (source === target) return cell("–");
  const { state, microseconds, cause } = source.links?.[target.id] ?? {};
  if (!state) return cell(make("span", { class: "note" }, "unknown"));
  return cell(state === "ok" ? latency(microseconds) : make("strong", { class: "alarm", title: cause }, state));
}

function details(peer, noun) {
  const { capacity, used, reserved, headroom, free } = space(peer.storage);
  return [
    make("div", { class: "bar" }, make("h3", {}, peer.name), make("code", { class: "note" }, peer.id),
      link(address({ page: "pins", peer: peer.id, ...scenario() }), `Pins on this ${noun}`, { class: "push" })),
    facts({
      "State": stateName(peer) + (peer.isVoter ? ", voter" : ""), "Zone": peer.zone, "Server": peer.storage.host !== peer.name && peer.storage.host,
      "Maintenance until": peer.maintenance_until && date(peer.maintenance_until),
      "Disks": peer.storage.disks && number(peer.storage.disks),
      "Raw size": bytes(capacity), "Raw used": bytes(used), "Reserved": bytes(reserved), "Raw free": bytes(free),
      "Headroom": headroom && bytes(headroom), "Version": peer.version, "Addresses": peer.addresses?.map(endpoint).join(", "),
    }),
    peer.disks.length > 0 && !view.at && make("div", { class: "rows" }, columnTable(DISK_COLUMNS, peer.disks)),
  ];
}

export function showPreview(peers, { preview, query: { without } }) {
  element("loss").hidden = !preview;
  if (!preview) return;
  const { healthy, degraded, unavailable } = preview.roots;
  const voters = peers.filter((peer) => peer.isVoter);
  const losesQuorum = voters.length > 0 && 2 * voters.filter((peer) => !peer.isGone).length <= voters.length;
  const disks = peers.flatMap((peer) => peer.disks).filter((disk) => disk.id !== disk.peer);
  const nameOf = (id) => disks.find((disk) => disk.id === id)?.name ?? peerName(peers, id);
  const text = `Without ${without.map(nameOf).join(", ")}: `
    + `${counted(unavailable, "pin")} unavailable, ${number(degraded)} degraded, ${number(healthy)} healthy.`
    + (losesQuorum ? " Quorum would be lost, so writes would fail." : "");
  render("loss", text, () => [
    make("strong", {}, "Preview"), text,
    view.page !== "pins" && link(address({ page: "pins", ...scenario() }), "List the pins"),
    make("button", { class: "push", onclick: () => setView({ without: [] }) }, "End preview"),
  ]);
}

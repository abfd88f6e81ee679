// The peers page: peers by zone, with their capacity and the failure preview.
import { element, facts, link, make, note, render } from "./dom.js";
import { bytes, compareText, counted, number, peerName, short } from "./format.js";
import { address, scenario, setView, view } from "./view.js";

/** Shares of the capacity. The health report uses the second one too. */
const FILLING = 0.8;
const NEARLY_FULL = 0.9;

/** The peers in display order, each with `name`, `zone`, `state`, `isVoter` and `isGone`. */
export function describePeers(peers, report) {
  const unreachable = report?.issues.filter((issue) => issue.code === "peer_unreachable")
    .flatMap((issue) => issue.peers) ?? [];
  return peers.map((peer) => {
    const state = unreachable.includes(peer.id) ? "unreachable" : peer.storage.state;
    return {
      ...peer, state, name: peer.peername || short(peer.id), zone: peer.storage.zone ?? "",
      isVoter: peer.id in (report?.voters ?? {}),
      isGone: state === "down" || state === "unreachable" || view.without.includes(peer.id),
    };
  }).sort((a, b) => compareText(a.zone, b.zone) || compareText(a.name, b.name));
}

/** What placement views depend on. Capacity is left out because it changes constantly. */
export const peerKeys = (peers) => peers.map((peer) => [peer.id, peer.name, peer.isGone]);

export function showPeers(peers) {
  showPeerCards("peers", peers);
  const peer = peers.find((candidate) => candidate.id === view.peer);
  element("peer").hidden = !view.peer;
  render("peer", peer, () => (peer ? details(peer) : note("This peer is not a member of the cluster.")));
}

export function showPeerCards(id, peers) {
  const zones = [...new Set(peers.map((peer) => peer.zone))];
  render(id, peers, () => zones.map((zone) => make("div", { class: "zone" },
    zones.some(Boolean) && make("h3", {}, zone || "No zone"),
    make("div", { class: "tanks" }, peers.filter((peer) => peer.zone === zone).map(card)))));
}

function space({ storage }) {
  const { capacity_bytes: capacity, used_bytes: used, reserved_bytes: reserved, headroom_bytes: headroom = 0 } = storage;
  const share = capacity > 0 ? (used + reserved) / capacity : 1;
  return { capacity, used, reserved, headroom, share, free: Math.max(0, capacity - used - reserved) };
}

function card(peer) {
  const { capacity, used, reserved, headroom, share, free } = space(peer);
  const segment = (name, value) =>
    value > 0 && make("div", { class: name, style: `width: ${Math.min(100, value / (capacity + headroom) * 100)}%` });
  const usage = `${bytes(used)} used, ${bytes(reserved)} reserved, ${bytes(free)} free of ${bytes(capacity)}`
    + (headroom ? `, ${bytes(headroom)} headroom` : "");
  const level = share > NEARLY_FULL ? "full" : share > FILLING ? "filling" : "";
  const others = view.without.filter((id) => id !== peer.id);
  return make("div", { class: `tank note ${level} ${peer.isGone ? "gone" : ""}`, "data-peer": peer.id, title: `${peer.id}\n${usage}` },
    make("input", {
      type: "checkbox", "data-key": `without ${peer.id}`, checked: view.without.includes(peer.id),
      "aria-label": `Preview the failure of ${peer.name}`,
      onchange: (event) => setView({ without: event.target.checked ? [...others, peer.id] : others }),
    }),
    link(address({ page: "peers", peer: peer.id, ...scenario() }), peer.name,
      { "data-key": peer.id, "aria-current": String(view.peer === peer.id) }),
    make("div", { class: "level", role: "img", "aria-label": usage },
      segment("used", used), segment("reserved", reserved), segment("headroom", headroom)),
    peer.state === "up" ? `${bytes(free)} free` : make("strong", { class: "alarm" }, peer.state),
    peer.isVoter && " · voter",
    peer.storage.failed_disks > 0 && [" · ", make("strong", { class: "alarm" }, counted(peer.storage.failed_disks, "failed disk"))],
    level && make("strong", { class: "share" }, level === "full" && "Nearly full: ", `${Math.floor(share * 100)}%`, level !== "full" && " used"));
}

function details(peer) {
  const { capacity, used, reserved, headroom, free } = space(peer);
  return [
    make("div", { class: "bar" }, make("h3", {}, peer.name), make("code", { class: "note" }, peer.id),
      link(address({ page: "pins", peer: peer.id, ...scenario() }), "Pins on this peer", { class: "push" })),
    facts({
      "State": peer.state + (peer.isVoter ? ", voter" : ""), "Zone": peer.zone, "Host": peer.storage.host,
      "Disks": peer.storage.disks && number(peer.storage.disks),
      "Capacity": bytes(capacity), "Used": bytes(used), "Reserved": bytes(reserved), "Free": bytes(free),
      "Headroom": headroom && bytes(headroom), "Version": peer.version, "Addresses": peer.addresses?.join(", "),
    }),
  ];
}

export function showPreview(peers, { preview, query: { without } }) {
  element("loss").hidden = !preview;
  if (!preview) return;
  const { healthy, degraded, unavailable } = preview.roots;
  const voters = peers.filter((peer) => peer.isVoter);
  const losesQuorum = voters.length > 0 && 2 * voters.filter((peer) => !peer.isGone).length <= voters.length;
  const text = `Without ${without.map((id) => peerName(peers, id)).join(", ")}: `
    + `${counted(unavailable, "pin")} unavailable, ${number(degraded)} degraded, ${number(healthy)} healthy.`
    + (losesQuorum ? " Quorum would be lost, so writes would fail." : "");
  render("loss", text, () => [
    make("strong", {}, "Preview"), text,
    view.page !== "pins" && link(address({ page: "pins", ...scenario() }), "List the pins"),
    make("button", { class: "push", onclick: () => setView({ without: [] }) }, "End preview"),
  ]);
}

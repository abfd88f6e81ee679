// Peers by zone, with their capacity and the failure preview.
import { element, link, make, render } from "./dom.js";
import { bytes, compareText, counted, number, peerName, short } from "./format.js";
import { setView, view } from "./view.js";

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
  const zones = [...new Set(peers.map((peer) => peer.zone))];
  render("peers", [peers, view.without, view.peer], () => zones.map((zone) => make("div", { class: "zone" },
    zones.some(Boolean) && make("h3", {}, zone || "No zone"),
    make("div", { class: "tanks" }, peers.filter((peer) => peer.zone === zone).map(card)))));
}

function card(peer) {
  const { capacity_bytes: capacity, used_bytes: used, reserved_bytes: reserved } = peer.storage;
  const headroom = peer.storage.headroom_bytes ?? 0;
  const free = Math.max(0, capacity - used - reserved);
  const segment = (name, value) =>
    value > 0 && make("div", { class: name, style: `width: ${Math.min(100, value / (capacity + headroom) * 100)}%` });
  const usage = `${bytes(used)} used, ${bytes(reserved)} reserved, ${bytes(free)} free of ${bytes(capacity)}`
    + (headroom ? `, ${bytes(headroom)} headroom` : "");
  const others = view.without.filter((id) => id !== peer.id);
  return make("div", { class: `tank note ${peer.isGone ? "gone" : ""}`, "data-peer": peer.id, title: `${peer.id}\n${usage}` },
    make("input", {
      type: "checkbox", "data-key": `without ${peer.id}`, checked: view.without.includes(peer.id),
      "aria-label": `Preview the failure of ${peer.name}`,
      onchange: (event) => setView({ without: event.target.checked ? [...others, peer.id] : others }),
    }),
    link(peer.id, peer.name, {
      "aria-pressed": String(view.peer === peer.id),
      onclick: () => setView({ peer: view.peer === peer.id ? "" : peer.id }),
    }),
    make("div", { class: "level", role: "img", "aria-label": usage },
      segment("used", used), segment("reserved", reserved), segment("headroom", headroom)),
    peer.state === "up" ? `${bytes(free)} free` : make("strong", { class: "alarm" }, peer.state),
    peer.isVoter && " · voter");
}

/** @param without The peers for which `preview` was computed. */
export function showPreview(peers, preview, without) {
  element("loss").hidden = !preview;
  if (!preview) return;
  const { healthy, degraded, unavailable } = preview.roots;
  const voters = peers.filter((peer) => peer.isVoter);
  const losesQuorum = voters.length > 0 && 2 * voters.filter((peer) => !peer.isGone).length <= voters.length;
  const text = `Without ${without.map((id) => peerName(peers, id)).join(", ")}: `
    + `${counted(unavailable, "dataset")} unavailable, ${number(degraded)} degraded, ${number(healthy)} healthy.`
    + (losesQuorum ? " Quorum would be lost, so writes would fail." : "");
  render("loss", text, () => [
    make("strong", {}, "Preview"), text,
    make("button", { class: "push", onclick: () => setView({ without: [] }) }, "End preview"),
  ]);
}

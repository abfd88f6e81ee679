// One page of a dataset's shards, as a servers-by-shards matrix or as a table.
import { cell, make, render, table, textButton } from "./dom.js";
import { bytes, holder, holderKind, number, short } from "./format.js";
import { peerKeys, serversOf } from "./servers.js";
import { setView, view } from "./view.js";

export const PAGE_SIZE = 128;
/** Servers start unfolded if all their disks and peers fit in this many rows. */
const UNFOLDED_ROW_LIMIT = 48;

const STATES = {
  healthy: { symbol: "", label: "healthy" },
  under_replicated: { symbol: "▲", label: "under-replicated" },
  unavailable: { symbol: "✕", label: "unavailable" },
  over_replicated: { symbol: "●", label: "over-replicated" },
  misplaced: { symbol: "◆", label: "misplaced" },
};
const CELLS = {
  replica: "replica", data: "data fragment", parity: "parity fragment", several: "number of files on the server",
  lost: "server offline", damaged: "corrupt or missing",
};

/** The API has a field of its own for a misplaced shard. */
const stateOf = ({ state, misplaced }) => (misplaced && ["healthy", "over_replicated"].includes(state) ? "misplaced" : state);

/** The first shard of the page that contains a shard. */
export const pageStart = (position) => position - position % PAGE_SIZE;

/** @param highlighted CIDs of the selected file's shards, or null. */
export function showShards({ shards, shard_count: total, from }, peers, highlighted) {
  render("pager", [from, total], () => (total > PAGE_SIZE || from > 0) && pager(from, total));
  const rows = shards.map((shard) => ({ ...shard, state: stateOf(shard), isHighlighted: highlighted?.has(shard.cid) }));
  render("shards", [rows, peerKeys(peers), Boolean(highlighted)], () =>
    (view.table ? shardTable(rows) : withLegend(matrix(rows, matrixRows(peers), highlighted), rows)));
}

function pager(from, total) {
  const go = (position) => setView({ from: pageStart(Math.max(0, Math.min(total - 1, Math.floor(position)))) });
  const step = (text, target, disabled) => make("button", { "data-key": text, disabled, onclick: () => go(target) }, text);
  return [
    step("Previous", from - PAGE_SIZE, from === 0),
    `Shards ${number(from)}–${number(Math.min(from + PAGE_SIZE, total) - 1)} of ${number(total)}`,
    step("Next", from + PAGE_SIZE, from + PAGE_SIZE >= total),
    make("input", {
      type: "number", min: 0, max: total - 1, placeholder: "Go to", "aria-label": "Go to shard number",
      "data-key": "go", onchange: (event) => go(Number(event.target.value)),
    }),
  ];
}

const holders = (shard) => shard.peers.map(holder).join(", ") || "no server";

/** A row for each server, followed by its disks or peers if it is unfolded. `view.unfold` lists the exceptions. */
function matrixRows(peers) {
  const servers = serversOf(peers).map((server) => ({ ...server, parts: partsOf(server) }));
  const startsUnfolded = servers.flatMap((server) => server.parts).length <= UNFOLDED_ROW_LIMIT;
  return servers.flatMap(({ id, name, zone, peers: members, parts }) => {
    const isUnfolded = parts.length > 0 && startsUnfolded !== view.unfold.includes(id);
    const row = {
      id, name, title: zone, isUnfolded, canUnfold: parts.length > 0, isGone: members.every((peer) => peer.isGone),
      holds: (held) => members.some((peer) => peer.id === held.id),
    };
    return [row, ...(isUnfolded ? parts : [])];
  });
}

/** A past placement can name disks that are gone or have moved, so it has no rows for disks. */
function partsOf({ peers }) {
  return peers.flatMap((peer) => {
    const part = (name, { name: title, isGone }, holds) => ({ name, title, isGone, holds, isPart: true });
    if (peer.disks.length === 0 || view.at) return peers.length > 1 ? [part(peer.name, peer, (held) => held.id === peer.id)] : [];
    return peer.disks.map((disk) =>
      part(peers.length > 1 ? `${peer.name}:${disk.label}` : disk.label, disk, (held) => (held.disk?.id ?? held.id) === disk.id));
  });
}

function matrix(shards, rows, highlighted) {
  // One tab stop; the arrow keys move within the matrix.
  const tabStop = shards.find((shard) => shard.cid === view.shard) ?? shards[0];
  const tickStep = shards.length <= 40 && shards[0]?.number === 0 ? 1 : 8;
  const hasTwoDigits = shards.some((shard) => shard.peers.length >= 10);
  const classes = ["matrix", highlighted && "has-highlight", rows.length > 16 && "dense", hasTwoDigits && "wide"].filter(Boolean).join(" ");
  return make("div", { class: classes, "data-key": "matrix", onkeydown: moveFocus },
    make("div", { class: "labels" }, make("span", { class: "tick" }, "Shard"), rows.map(rowLabel)),
    shards.map((shard) => column(shard, rows, shard === tabStop, shard.number % tickStep === 0)));
}

function rowLabel({ id, name, title, isGone, isPart, canUnfold, isUnfolded }) {
  const others = view.unfold.filter((other) => other !== id);
  const onclick = () => setView({ unfold: view.unfold.includes(id) ? others : [...others, id] });
  return make("span", { class: `${isGone ? "alarm" : ""} ${isPart ? "part" : ""}`, title },
    canUnfold ? textButton(`unfold ${id}`, name, { "aria-expanded": String(isUnfolded), onclick }) : make("bdi", {}, name));
}

function column(shard, rows, isTabStop, hasTick) {
  const title = `Shard ${shard.number}: ${STATES[shard.state].label}, ${bytes(shard.file_bytes)} on ${holders(shard)}`;
  const attributes = {
    class: `shard ${shard.state} ${shard.isHighlighted ? "highlighted" : ""}`, title, "aria-label": title,
    "data-key": shard.cid, "aria-current": String(shard.cid === view.shard), tabindex: isTabStop ? 0 : -1,
    onclick: () => setView({ shard: shard.cid }),
  };
  return make("button", attributes,
    make("span", { class: "tick" }, hasTick && shard.number),
    rows.map((row) => matrixCell(shard.peers.filter(row.holds), shard.erasure, row)),
    shard.state !== "healthy" && make("span", { class: "state" }, STATES[shard.state].symbol));
}

/** A server can have several files. Its cell shows their number, and their worst state unless it is unfolded. */
function matrixCell(files, erasure, { isUnfolded, canUnfold }) {
  if (isUnfolded) return make("span", { class: "cell count" }, files.length || "");
  if (files.length === 0) return make("span", { class: "cell" });
  const held = files.find((file) => file.state !== "stored") ?? files[0];
  // In such a row, the number of a fragment would look like a count.
  if (files.length > 1 || erasure && canUnfold) return make("span", { class: `cell several ${held.state}` }, files.length);
  return make("span", { class: `cell ${holderKind(held, erasure)} ${held.state}` }, held.fragment);
}

function moveFocus(event) {
  const { target, currentTarget: parent } = event;
  const next = {
    ArrowLeft: target.previousElementSibling, ArrowRight: target.nextElementSibling,
    Home: parent.children[1], End: parent.lastElementChild,
  }[event.key];
  if (!next || !target.matches(".shard")) return;
  event.preventDefault();
  next.focus();
}

/** Explains only the symbols that appear. */
function withLegend(drawn, shards) {
  const isUsed = (name) => drawn.querySelector(`.${name}`);
  const hasDisks = shards.some((shard) => shard.peers.some((held) => held.disk));
  return [drawn, make("p", { class: "legend bar note" },
    Object.entries(hasDisks ? { ...CELLS, lost: "server or disk offline" } : CELLS).filter(([name]) => isUsed(name)).map(([name, label]) =>
      make("span", {}, make("span", { class: `cell ${name}` }), ` ${label}`)),
    Object.entries(STATES).filter(([name, { symbol }]) => symbol && isUsed(name)).map(([name, { symbol, label }]) =>
      make("span", {}, make("span", { class: `state ${name}` }, symbol), ` ${label}`)),
    make("span", { class: "push" }, "Click a shard to explain its placement."))];
}

function shardTable(shards) {
  return make("div", { class: "scroll", "data-key": "table" },
    table(["Shard", "State", "Size", "Stored on"], shards.map((shard) =>
      make("tr", { class: shard.isHighlighted && "highlighted" },
        cell(textButton(shard.cid, `${shard.number} ${short(shard.cid)}`, { onclick: () => setView({ shard: shard.cid }) })),
        cell(STATES[shard.state].label), cell(bytes(shard.file_bytes)), cell(holders(shard))))));
}

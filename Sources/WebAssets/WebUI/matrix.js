// One page of a dataset's shards, as a peers-by-shards matrix or as a table.
import { cell, make, render, table, textButton } from "./dom.js";
import { bytes, holder, holderKind, number, short } from "./format.js";
import { peerKeys } from "./peers.js";
import { setView, view } from "./view.js";

export const PAGE_SIZE = 128;

const STATES = {
  healthy: { symbol: "", label: "healthy" },
  under_replicated: { symbol: "▲", label: "under-replicated" },
  unavailable: { symbol: "✕", label: "unavailable" },
  over_replicated: { symbol: "●", label: "over-replicated" },
};
const CELLS = {
  replica: "replica", data: "data fragment", parity: "parity fragment", lost: "peer offline", damaged: "corrupt or missing",
};

/** The first shard of the page that contains a shard. */
export const pageStart = (position) => position - position % PAGE_SIZE;

/** @param highlighted CIDs of the selected file's shards, or null. */
export function showShards({ shards, shard_count: total, from }, peers, highlighted) {
  render("pager", [from, total], () => (total > PAGE_SIZE || from > 0) && pager(from, total));
  const rows = shards.map((shard) => ({ ...shard, isHighlighted: highlighted?.has(shard.cid) }));
  render("shards", [rows, peerKeys(peers), Boolean(highlighted)], () =>
    (view.table ? shardTable(rows) : [matrix(rows, peers, highlighted), legend(rows)]));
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

const holders = (shard) => shard.peers.map(holder).join(", ") || "no peer";

function matrix(shards, peers, highlighted) {
  // One tab stop; the arrow keys move within the matrix.
  const tabStop = shards.find((shard) => shard.cid === view.shard) ?? shards[0];
  const tickStep = shards.length <= 40 && shards[0]?.number === 0 ? 1 : 8;
  return make("div", { class: `matrix ${highlighted ? "has-highlight" : ""}`, "data-key": "matrix", onkeydown: moveFocus },
    make("div", { class: "labels" }, make("span", { class: "tick" }, "Shard"),
      peers.map((peer) => make("span", { class: peer.isGone && "alarm", title: peer.zone }, peer.name))),
    shards.map((shard) => column(shard, peers, shard === tabStop, shard.number % tickStep === 0)));
}

function column(shard, peers, isTabStop, hasTick) {
  const title = `Shard ${shard.number}: ${STATES[shard.state].label}, ${bytes(shard.file_bytes)} on ${holders(shard)}`;
  const attributes = {
    class: `shard ${shard.state} ${shard.isHighlighted ? "highlighted" : ""}`, title, "aria-label": title,
    "data-key": shard.cid, "aria-current": String(shard.cid === view.shard), tabindex: isTabStop ? 0 : -1,
    onclick: () => setView({ shard: shard.cid }),
  };
  return make("button", attributes,
    make("span", { class: "tick" }, hasTick && shard.number),
    peers.map((peer) => {
      // A peer with several disks can have several files. The cell shows their number and the worst state.
      const files = shard.peers.filter((candidate) => candidate.id === peer.id);
      const held = files.find((file) => file.state !== "stored") ?? files[0];
      const text = files.length > 1 ? `×${files.length}` : held?.fragment;
      return make("span", { class: held ? `cell ${holderKind(held, shard.erasure)} ${held.state}` : "cell" }, text);
    }),
    shard.state !== "healthy" && make("span", { class: "state" }, STATES[shard.state].symbol));
}

function moveFocus(event) {
  const { target, currentTarget: parent } = event;
  const next = {
    ArrowLeft: target.previousElementSibling, ArrowRight: target.nextElementSibling,
    Home: parent.children[1], End: parent.lastElementChild,
  }[event.key];
  if (!next) return;
  event.preventDefault();
  next.focus();
}

/** Explains only the symbols that appear. */
function legend(shards) {
  const used = new Set(shards.flatMap((shard) =>
    [shard.state, ...shard.peers.flatMap((held) => [held.state, holderKind(held, shard.erasure)])]));
  const hasDisks = shards.some((shard) => shard.peers.some((held) => held.disk));
  return make("p", { class: "legend bar note" },
    Object.entries(hasDisks ? { ...CELLS, lost: "peer or disk offline" } : CELLS).filter(([name]) => used.has(name)).map(([name, label]) =>
      make("span", {}, make("span", { class: `cell ${name}` }), ` ${label}`)),
    Object.entries(STATES).filter(([name, { symbol }]) => symbol && used.has(name)).map(([name, { symbol, label }]) =>
      make("span", {}, make("span", { class: `state ${name}` }, symbol), ` ${label}`)),
    shards.some((shard) => new Set(shard.peers.map((held) => held.id)).size < shard.peers.length)
      && make("span", {}, "×N files on one peer"),
    make("span", { class: "push" }, "Click a shard to explain its placement."));
}

function shardTable(shards) {
  return make("div", { class: "scroll", "data-key": "table" },
    table(["Shard", "State", "Size", "Peers"], shards.map((shard) =>
      make("tr", { class: shard.isHighlighted && "highlighted" },
        cell(textButton(shard.cid, `${shard.number} ${short(shard.cid)}`, { onclick: () => setView({ shard: shard.cid }) })),
        cell(STATES[shard.state].label), cell(bytes(shard.file_bytes)), cell(holders(shard))))));
}

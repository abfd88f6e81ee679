// The sortable dataset table and the summary of the selected dataset.
import { badge, link, make, note, render, table } from "./dom.js";
import { bytes, compareText, counted, datasetName, date, number, redundancy, short, tolerance } from "./format.js";
import { peerKeys } from "./peers.js";
import { selectDataset, setView, view } from "./view.js";

/** Rows beyond this are reached by sorting or searching. */
const ROW_LIMIT = 200;

const by = (value) => (a, b) => value(a) - value(b);

/** The failures that a policy is meant to survive. */
function strength({ redundancy: { erasure, replicas_min: replicas } }) {
  if (erasure) return Number(erasure.split("+")[1]);
  return replicas < 0 ? Number.MAX_SAFE_INTEGER : replicas - 1;
}

const COLUMNS = {
  name: {
    title: "Name",
    compare: (a, b) => !a.name - !b.name || compareText(a.name, b.name),
    content: (row) => [
      link(row.root, row.name || "(unnamed)", { title: row.name }), " ",
      make("code", { class: "note" }, short(row.root)),
    ],
  },
  size: {
    title: "Size", help: "Size of the file content", isNumber: true,
    compare: by((row) => row.logical_bytes), content: (row) => bytes(row.logical_bytes),
  },
  unique: {
    title: "Unique", help: "Data in shards that no other dataset or version uses", isNumber: true,
    compare: by((row) => row.unique_bytes), content: (row) => bytes(row.unique_bytes),
  },
  files: {
    title: "Files", isNumber: true,
    compare: by((row) => row.files ?? -1), content: (row) => (row.files == null ? "–" : number(row.files)),
  },
  redundancy: { title: "Redundancy", compare: by(strength), content: (row) => redundancy(row.redundancy) },
  peers: {
    title: "Peers", help: "The share of the shards on each peer",
    compare: by((row) => Object.keys(row.shards_by_peer).length), content: spread,
  },
  health: {
    title: "Health",
    compare: by((row) => ["unavailable", "degraded", "healthy"].indexOf(row.health)),
    content: (row) => badge(row.health),
  },
  date: { title: "Added", compare: by((row) => Date.parse(row.created)), content: (row) => date(row.created) },
};

/** `view.sort` is a column, with a minus sign for descending order. */
function sortOrder() {
  const key = view.sort.replace(/^-/, "");
  return Object.hasOwn(COLUMNS, key) ? { key, sign: key === view.sort ? 1 : -1 } : { key: "health", sign: 1 };
}

/** Filters and sorts the rows. Ties keep the versions of a name together, newest first. */
export function arrange(datasets) {
  const { key, sign } = sortOrder();
  return datasets.filter((row) => !view.peer || view.peer in row.shards_by_peer)
    .sort((a, b) => sign * COLUMNS[key].compare(a, b) || COLUMNS.name.compare(a, b) || COLUMNS.date.compare(b, a));
}

export function showDatasets({ datasets, truncated }, peers) {
  const rows = arrange(datasets);
  const shown = rows.slice(0, ROW_LIMIT);
  const isFiltered = Boolean(view.find || view.peer);
  render("datasets", [shown, rows.length, truncated, peerKeys(peers), view.root, view.sort, isFiltered], () => [
    rows.length === 0
      ? make("p", { class: "empty" }, isFiltered ? "No dataset matches." : "No datasets yet. Drop a folder here to add one.")
      : table(Object.entries(COLUMNS).map(header), shown.map((row) => tableRow(row, peers))),
    rows.length > shown.length && note(`Showing the first ${shown.length} of ${counted(rows.length, "dataset")}.`),
    truncated && note(`Only ${counted(datasets.length, "dataset")} are loaded and sorted. Search to find the others.`),
  ]);
}

function header([key, { title, help, isNumber }]) {
  const order = sortOrder();
  const direction = order.key === key && (order.sign > 0 ? "ascending" : "descending");
  return make("th", { scope: "col", class: isNumber && "number", title: help, "aria-sort": direction },
    link(`sort ${key}`, title, { onclick: () => setView({ sort: direction === "ascending" ? `-${key}` : key }) }));
}

function tableRow(row, peers) {
  return make("tr", { "aria-current": String(row.root === view.root), onclick: () => selectDataset(row.root) },
    Object.values(COLUMNS).map((column) => make("td", { class: column.isNumber && "number" }, column.content(row, peers))));
}

function spread({ shards_by_peer: counts }, peers) {
  const most = Math.max(1, ...Object.values(counts));
  const label = peers.filter((peer) => counts[peer.id])
    .map((peer) => `${peer.name}: ${counted(counts[peer.id], "shard")}`).join("\n");
  return make("div", { class: "spread", role: "img", title: label }, peers.map((peer) =>
    make("span", { class: peer.isGone && "gone", style: `height: ${(counts[peer.id] ?? 0) / most * 100}%` })));
}

export function showFacts(dataset) {
  const facts = {
    "Size": bytes(dataset.logical_bytes),
    "Unique": bytes(dataset.unique_bytes),
    "Shared": bytes(dataset.stored_bytes - dataset.unique_bytes),
    "Shards": number(dataset.shards.total),
    "Redundancy": redundancy(dataset.redundancy),
    "Converting": dataset.converting_shards && counted(dataset.converting_shards, "shard"),
    "Survives": dataset.tolerated_failures && tolerance(dataset.tolerated_failures),
    "Owner": dataset.owner,
    "Expires": dataset.expire_at && date(dataset.expire_at),
  };
  render("facts", dataset, () => [
    make("div", { class: "bar" },
      make("h2", { id: "dataset-name" }, datasetName(dataset)), badge(dataset.health),
      make("code", { class: "note" }, dataset.root)),
    make("dl", {}, Object.entries(facts).filter(([, value]) => value).map(([name, value]) =>
      make("div", {}, make("dt", { class: "note" }, name), make("dd", {}, value)))),
  ]);
}

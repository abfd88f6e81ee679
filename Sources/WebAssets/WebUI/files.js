// The file browser. `view.path` and `view.file` are percent-encoded, because names need not be UTF-8.
import { get, list } from "./api.js";
import { cell, failure, fill, link, make, note, numberCell, numberHeader, render, table } from "./dom.js";
import { downloadLink } from "./download.js";
import { bytes, compareText, counted, datasetName, peerName } from "./format.js";
import { goToShard } from "./matrix.js";
import { setView, view } from "./view.js";

const UNAVAILABLE_LIMIT = 100;

let listing = { key: null };
let selection = { key: null, shards: null };

/** CIDs of the shards that hold the selected file or directory; null without a selection. */
export const highlightedShards = () => selection.shards;

const join = (...parts) => parts.filter(Boolean).join("/");
/** Unlike decodeURIComponent, this replaces invalid UTF-8 instead of throwing. */
const decode = (encoded) => new URLSearchParams(`name=${encoded}`).get("name");

export function showFiles(dataset, peers) {
  const key = `${dataset.root} ${view.path} ${dataset.health === "unavailable"}`;
  if (listing.key !== key) {
    listing = { key, dataset, path: view.path, entries: [] };
    loadPage(listing);
  }
  showBreadcrumbs(dataset);
  showListing();
  locate(dataset, peers);
  showUnavailable(dataset);
}

function showBreadcrumbs(dataset) {
  const parts = view.path.split("/").filter(Boolean);
  const names = [datasetName(dataset), ...parts.map(decode)];
  render("breadcrumbs", names, () => names.map((name, depth) => [
    depth > 0 && " / ",
    link(`depth ${depth}`, name, { onclick: () => setView({ path: join(...parts.slice(0, depth)), file: "" }, true) }),
  ]));
}

async function loadPage(target) {
  Object.assign(target, { isLoading: true, error: null });
  showListing();
  try {
    const page = await get(`/entries/${join(target.dataset.root, target.path)}`, { offset: target.entries.length });
    Object.assign(target, { node: page.node, hasMore: page.truncated, entries: [...target.entries, ...page.entries] });
  } catch (error) {
    target.error = error;
  }
  target.isLoading = false;
  showListing();
}

function showListing() {
  const { key, node, entries, hasMore, isLoading, error } = listing;
  const isDirectory = (entry) => entry.type === "directory";
  render("files", [key, entries.length, isLoading, view.file], () => [
    node && table(["Name", "Type", numberHeader("Size"), numberHeader(isDirectory(node) && download(node))],
      (isDirectory(node) ? entries : [node])
        .toSorted((a, b) => isDirectory(b) - isDirectory(a) || compareText(a.name, b.name)).map(row)),
    node && isDirectory(node) && entries.length === 0 && note("This directory is empty."),
    error && failure(error),
    isLoading
      ? note("Loading…")
      : (hasMore || error) && make("button", { "data-key": "more", onclick: () => loadPage(listing) }, error ? "Retry" : "Show more"),
  ]);
}

/** The node that the listing describes has no name of its own. */
const nameOf = (entry) => entry.name || decode(listing.path.split("/").pop()) || listing.dataset.name || listing.dataset.root;

function download(entry) {
  const path = join(listing.dataset.root, listing.path, entry.segment);
  const label = entry === listing.node && entry.type === "directory" ? "Download all as tar" : null;
  return downloadLink(path, { ...entry, name: nameOf(entry) }, label, (content) => fill("selection", content));
}

function row(entry) {
  const isDirectory = entry.type === "directory";
  const isSelected = Boolean(view.file) && view.file === entry.segment;
  const open = () => (isDirectory
    ? setView({ path: join(listing.path, entry.segment), file: "" }, true)
    : setView({ file: isSelected ? "" : entry.segment }));
  return make("tr", { "aria-current": String(isSelected), onclick: open },
    cell(link(`entry ${entry.segment}`, nameOf(entry) + (isDirectory ? "/" : ""), { class: `link ${entry.type}`, title: entry.name })),
    cell(make("span", { class: entry.error ? "alarm" : "note", title: entry.error }, entry.error ? "unreadable" : entry.type)),
    numberCell(bytes(entry.size)),
    numberCell(entry.type !== "symlink" && !entry.error && download(entry)));
}

/** Finds the shards of the selection and moves the matrix to the first of them. */
async function locate(dataset, peers) {
  const path = join(view.path, view.file);
  const key = `${dataset.root} ${path}`;
  if (selection.key === key) return;
  selection.controller?.abort();
  selection = { key, shards: null, controller: new AbortController() };
  const { signal } = selection.controller;
  fill("selection", path ? "Locating…" : "Select a file or open a directory to highlight its shards.");
  if (!path) return;
  try {
    const { shards, complete } = await get(`/pins/${dataset.root}/placement?path=${path}`, {}, { signal });
    const names = [...new Set(shards.flatMap((shard) => shard.peers))].map((id) => peerName(peers, id));
    selection.shards = new Set(shards.map((shard) => shard.cid));
    fill("selection", make("strong", {}, decode(path)), ` is in ${complete ? "" : "at least "}`,
      `${counted(shards.length, "shard")} on ${names.sort(compareText).join(", ") || "no peer"}.`);
    goToShard(shards[0]?.number ?? 0);
  } catch (error) {
    if (!signal.aborted) fill("selection", failure(error));
  }
}

/** Lists files only on request, because the daemon walks the whole dataset for it. */
function showUnavailable({ root, health, shards }) {
  const { without } = view;
  async function load({ target: button }) {
    button.disabled = true;
    const files = list(`/pins/${root}/unavailable`, { without }, UNAVAILABLE_LIMIT + 1);
    button.replaceWith(await files.then(unavailableList, failure));
  }
  render("unavailable", [root, shards.unavailable, without, view.at], () => health === "unavailable" && !view.at
    && make("button", { onclick: load }, `List the files that ${without.length ? "would be" : "are"} unavailable`));
}

function unavailableList(files) {
  if (files.length === 0) return note("Every file is readable.");
  return make("div", {},
    make("p", {}, make("strong", { class: "alarm" }, "Unavailable files")),
    make("ul", { class: "scroll" }, files.slice(0, UNAVAILABLE_LIMIT).map((file) => make("li", {}, file.path || "(the root)"))),
    files.length > UNAVAILABLE_LIMIT
      && note("The list is truncated. ", make("code", {}, "ingest-cli status ROOT --files"), " prints all of it."));
}

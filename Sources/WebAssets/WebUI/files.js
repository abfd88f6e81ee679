// The file browser. `view.path` and `view.file` are percent-encoded, because names need not be UTF-8.
import { get } from "./api.js";
import { element, failure, fill, joined, link, loaded, make, note, numberCell, numberHeader, render, table } from "./dom.js";
import { downloadLink } from "./download.js";
import { pathButtons } from "./editing/paths.js";
import { bytes, compareText, counted, decodePath, joinPath, peerName } from "./format.js";
import { isReadme, showContent } from "./preview.js";
import { redraw, use } from "./resources.js";
import { pinTree } from "./trees.js";
import { changed, view } from "./view.js";

let listing = { key: null };
let shownFile = "";
/** The catalog entry, if the listing shows its newest version and the token may edit it. */
let editable = null;

const isDirectory = (entry) => entry.type === "directory";
const selecting = (path, file = "") => changed({ path, file, from: "" });

/** The shards that hold a file or subtree. */
export const useLocation = (root, path) =>
  use(`location ${root} ${path}`, (signal) => get(`/pins/${root}/placement?path=${path}`, {}, { signal }), { isLive: false });

/** @param isPlacement Also locate directories, for which the daemon walks the subtree. */
export function showFiles({ entry, version, pin, may }, peers, isPlacement = false) {
  editable = may?.edit && !isPlacement && version.version === entry.latest?.version ? entry : null;
  showTree(pinTree(pin), !isPlacement);
  element("upload-here").hidden = !may?.edit || isPlacement || listing.node?.type === "file";
  showSelection(pin, peers, isPlacement);
}

export function showDraftFiles(tree) {
  editable = null;
  showTree(tree, true);
  element("upload-here").hidden = true;
  // A busy draft would otherwise reset the listing with every poll.
  const isOutdated = listing.tree.revision !== tree.revision;
  const onclick = () => {
    listing.key = null;
    redraw();
  };
  render("selection", ["draft", isOutdated], () => isOutdated
    && note("The draft has changed. ", make("button", { class: "action", "data-key": "reload", onclick }, "Reload")));
}

function showTree(tree, hasPreviews) {
  const key = `${tree.key} ${view.path}`;
  if (listing.key !== key) {
    listing = { key, tree, path: view.path, entries: [] };
    fill("download-status");
    loadPage(listing);
  }
  showBreadcrumbs(tree);
  showListing();
  showPreviews(hasPreviews);
}

/** The selected file appears above the listing, and the directory's README below it. */
function showPreviews(isEnabled) {
  const { tree, path, node, entries } = listing;
  const file = (segment, name) => isEnabled && { tree, path: joinPath(path, segment), name, revision: tree.revision };
  const readme = !view.file && entries.find(isReadme);
  showContent("content", view.file ? file(view.file, decodePath(view.file)) : node?.type === "file" && file("", nameOf(node)));
  showContent("readme", readme && file(readme.segment, readme.name));
  if (isEnabled && view.file && view.file !== shownFile) element("breadcrumbs").scrollIntoView({ block: "nearest" });
  shownFile = view.file;
}

function showBreadcrumbs(tree) {
  const parts = view.path.split("/").filter(Boolean);
  const names = [tree.name, ...parts.map(decodePath)];
  render("breadcrumbs", names, () => joined(names.map((name, depth) =>
    link(selecting(joinPath(...parts.slice(0, depth))), name, { "data-key": `depth ${depth}` })), " / "));
}

async function loadPage(target) {
  if (target.isLoading) return;
  Object.assign(target, { isLoading: true, error: null });
  // The link that opened this directory is about to disappear.
  const hadFocus = !target.node && element("files").contains(document.activeElement);
  showListing();
  try {
    const page = await target.tree.list(target.path, target.next || {});
    Object.assign(target, { node: page.node, next: page.next, entries: [...target.entries, ...page.entries] });
  } catch (error) {
    target.error = error;
  }
  target.isLoading = false;
  redraw();
  if (hadFocus && document.activeElement === document.body) element("breadcrumbs").lastElementChild.focus();
}

const hasActions = () => Boolean(editable) && isDirectory(listing.node);

function showListing() {
  const { key, node, entries, next, isLoading, error } = listing;
  render("files", [key, entries.length, isLoading, editable?.latest.version], () => [
    node && table(
      [
        "Name", make("th", { scope: "col", class: "optional" }, "Type"), numberHeader("Size"), numberHeader(isDirectory(node) && download(node)),
        ...(hasActions() ? [numberHeader("Actions")] : []),
      ],
      (isDirectory(node) ? entries : [node])
        .toSorted((a, b) => isDirectory(b) - isDirectory(a) || compareText(a.name, b.name)).map(row)),
    node && isDirectory(node) && entries.length === 0 && note("This directory is empty."),
    error && failure(error),
    (next || error) && make("button", { "data-key": "more", onclick: () => loadPage(listing) }, error ? "Retry" : "Show more"),
    isLoading && note("Loading…"),
  ]);
}

/** The node that the listing describes has no name of its own. */
const nameOf = (entry) => entry.name || decodePath(listing.path.split("/").pop()) || listing.tree.fileName;

function download(entry) {
  if (isDirectory(entry) && !entry.cid) return null;
  const source = listing.tree.content(joinPath(listing.path, entry.segment));
  const label = entry === listing.node && isDirectory(entry) ? "Download all" : null;
  return downloadLink(source, { ...entry, name: nameOf(entry) }, label, (content) => fill("download-status", content));
}

function row(entry) {
  const isSelected = Boolean(view.file) && view.file === entry.segment;
  const target = isDirectory(entry)
    ? selecting(joinPath(listing.path, entry.segment))
    : selecting(listing.path, isSelected ? "" : entry.segment);
  return make("tr", { "aria-current": String(isSelected) },
    make("td", { class: "path" },
      link(target, nameOf(entry) + (isDirectory(entry) ? "/" : ""), { class: entry.type, "data-key": `entry ${entry.segment}` })),
    make("td", { class: "optional note" }, entry.type),
    numberCell(entry.cid ? bytes(entry.size) : "–"),
    numberCell(entry.error
      ? make("span", { class: "alarm", title: entry.error }, "unreadable")
      : entry.type !== "symlink" && download(entry)),
    hasActions() && numberCell(pathButtons(editable, listing.path, entry)));
}

function showSelection(pin, peers, isPlacement) {
  const path = joinPath(view.path, view.file);
  if (!(isPlacement ? path : view.file)) {
    return render("selection", isPlacement, () => isPlacement && note("Select a file or open a directory to highlight its shards."));
  }
  const found = useLocation(pin.root, path);
  render("selection", [found.value, found.error?.message], () => loaded(found, ({ shards, complete }) => {
    const names = [...new Set(shards.flatMap((shard) => shard.peers))].map((id) => peerName(peers, id));
    return note(make("strong", {}, decodePath(path)), ` is in ${complete ? "" : "at least "}`,
      `${counted(shards.length, "shard")} on ${names.sort(compareText).join(", ") || "no server"}. `,
      !isPlacement && joined([link(changed({ tab: "placement" }), "Show its shards"), link(changed({ tab: "read" }), "Read it")], " · "));
  }));
}

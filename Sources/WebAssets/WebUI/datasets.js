// The datasets page: one row per dataset, described by its newest version.
import { catalogPath, get, getPage } from "./api.js";
import { by, columnTable, pageLinks, pinColumns, sorted, sortOrder } from "./columns.js";
import { element, empty, link, make, note, renderLoaded, tag } from "./dom.js";
import { bytes, compareText, counted, number } from "./format.js";
import { use } from "./resources.js";
import { showUsage } from "./usage.js";
import { address, datasetFields, isDotSegment, setView, view } from "./view.js";

const PAGE_SIZE = 100;
/** Each result of a search costs a request. */
const RESULT_LIMIT = 25;

const storedBytes = ({ usage }) => Object.values(usage).reduce((sum, part) => sum + part);
const storedParts = ({ usage }) => ["newest", "older", "drafts", "removed"].map((part) => `${part}: ${bytes(usage[part])}`).join(", ");

const { size, files, redundancy, health, date } = pinColumns((entry) => entry.latest?.pin);
const COLUMNS = {
  name: {
    title: "Name",
    compare: (a, b) => compareText(a.name, b.name),
    content: (entry) => [
      link(address(isDotSegment(entry.name) ? { root: entry.latest?.pin.root } : datasetFields(entry)), entry.name, { class: "name" }),
      entry.owner && [" ", make("span", { class: "note" }, entry.owner_name || entry.owner)],
      entry.drafts && [" ", tag(`${counted(entry.drafts.length, "draft")}, ${bytes(entry.draft_bytes ?? 0)}`)],
    ],
  },
  versions: {
    title: "Versions", isNumber: true, isOptional: true,
    compare: by((entry) => entry.versions), content: (entry) => number(entry.versions),
  },
  size,
  stored: {
    title: "Stored", help: "What all versions and drafts store, without redundancy", isNumber: true, isOptional: true,
    compare: by(storedBytes),
    content: (entry) => make("span", { title: storedParts(entry) }, bytes(storedBytes(entry))),
  },
  files, redundancy, health, date: { ...date, title: "Updated" },
};

export function showDatasets(peers) {
  showUsage(peers);
  if (element("dataset-query").value !== view.find) element("dataset-query").value = view.find;
  const text = view.find.trim();
  const catalog = use(`catalog ${view.removed} ${view.after}`,
    (signal) => (text ? search(text, signal) : getPage("/catalog", { limit: PAGE_SIZE, after: view.after, removed: view.removed && true, usage: true }, { signal })),
    { query: text, isLive: !text });
  const pins = (label) => link(address({ page: "pins", find: text }), label);
  renderLoaded("datasets", catalog, ({ items, next, isPartial }) => [
    items.length > 0
      ? datasetTable(items, !next && !view.after)
      : empty(text || view.after || view.removed ? "No dataset matches." : "No datasets yet. Drop a folder here to add one."),
    pageLinks(next),
    isPartial && note("More datasets may match. Enter more of the name."),
    note("Content without a name is listed under ", pins("Pins"), ". ",
      !text && link(address({ removed: view.removed ? "" : "1" }), view.removed ? "Show the live datasets" : "Show removed datasets", { "data-key": "removed" })),
  ]);
}

/** @param isComplete Sorting one page of several would mislead. */
function datasetTable(entries, isComplete) {
  const order = isComplete ? sortOrder(COLUMNS, "name") : null;
  return columnTable(COLUMNS, order ? sorted(entries, COLUMNS, order) : entries, { order });
}

/** The catalog has no search, so this finds roots and looks up their datasets. */
async function search(text, signal) {
  // The versions of one dataset can fill the overview, which must not hide an exact match.
  const [exact, { datasets: roots, truncated }] = await Promise.all([
    getPage("/datasets", { name: text, limit: PAGE_SIZE }, { signal }), get("/overview", { search: text }, { signal }),
  ]);
  const versions = [...exact.items, ...roots.sort(COLUMNS.name.compare)].filter((pin) => pin.version && !isDotSegment(pin.name));
  const found = [...new Map(versions.map((pin) => [address(datasetFields(pin)), datasetFields(pin)])).values()];
  const items = await Promise.all(found.slice(0, RESULT_LIMIT)
    .map(({ dataset, owner }) => get(catalogPath(dataset), { owner, usage: true }, { signal })));
  return { items, isPartial: truncated || found.length > RESULT_LIMIT };
}

element("dataset-query").addEventListener("input", ({ target }) => setView({ find: target.value, after: "" }));

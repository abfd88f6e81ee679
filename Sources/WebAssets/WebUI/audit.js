// The audit trail, newest first: as a page for everything that the token may see, and as a tab for one dataset.
import { get } from "./api.js";
import { columnTable, pageLinks } from "./columns.js";
import { element, empty, joined, link, make, note, renderLoaded } from "./dom.js";
import { actor, bytes, exactDate, number, short } from "./format.js";
import { use } from "./resources.js";
import { address, changed, datasetFields, isDotSegment, navigate, view } from "./view.js";

const PAGE_SIZE = 100;
/** Further versions of an entry are collapsed. */
const VERSION_LIMIT = 5;

const COLUMNS = {
  time: { title: "Time", content: (entry) => make("time", { datetime: entry.time, title: entry.time }, exactDate(entry.time)) },
  action: {
    title: "Action", isWrapped: true,
    content: (entry) => [
      make("strong", {}, entry.action), versions(entry),
      Object.entries(entry.details).map(([name, value]) => make("div", { class: "note brief", title: value }, `${name}: `, make("bdi", {}, detailText(name, value)))),
    ],
  },
  dataset: {
    title: "Dataset", isWrapped: true,
    content: ({ id, dataset: name, owner, owner_name: ownerName }) => name && [
      isDotSegment(name) ? name : link(address(datasetFields({ name, owner })), name, { class: "name", "data-key": id }),
      owner && make("div", { class: "note" }, ownerName || owner),
    ],
  },
  actor: {
    title: "By", isWrapped: true,
    content: (entry) => [
      make("bdi", { title: entry.actor.request }, actor(entry.actor)),
      entry.actor.address && make("div", { class: "note" }, entry.actor.address),
    ],
  },
};

/** The trail records a size as a plain number, which the tooltip shows. */
const detailText = (name, value) => (/_(size|bytes)$/.test(name) && /^\d+$/.test(value) ? bytes(Number(value)) : value);

let shownFilter = null;

export function showAudit() {
  if (shownFilter !== view.find + view.since) {
    element("audit-dataset").value = view.find;
    element("audit-since").value = view.since;
    shownFilter = view.find + view.since;
  }
  showEntries("audit", { dataset: view.find, since: view.since }, COLUMNS);
}

export function showDatasetAudit({ entry }) {
  const { time, action, actor: by } = COLUMNS;
  showEntries("dataset-audit", datasetFields(entry), { time, action, by });
}

function showEntries(id, filter, columns) {
  const query = { ...filter, order: "newest", after: view.after, limit: PAGE_SIZE };
  const page = use(JSON.stringify(["audit", query]), (signal) => get("/audit", query, { signal }), { isLive: !view.after });
  renderLoaded(id, page, ({ entries, next }) => [
    entries.length > 0 ? columnTable(columns, entries) : empty("No entries."),
    pageLinks(next),
    id === "audit" && note("An admin token sees all entries. Other tokens see those of their owner's datasets and tokens."),
  ]);
}

/** They are not links, because a removed version may no longer exist. */
function versions({ id, versions: all }) {
  const names = all.map(({ version, root }) => make("span", { title: root }, version == null ? short(root) : `@${version}`));
  if (names.length <= VERSION_LIMIT) return names.length > 0 && [" ", joined(names)];
  return make("details", { "data-key": `versions ${id}` }, make("summary", {}, `${number(names.length)} versions`), joined(names));
}

element("audit-filter").addEventListener("submit", (event) => {
  event.preventDefault();
  navigate(changed({ find: element("audit-dataset").value.trim(), since: element("audit-since").value, after: "" }));
});

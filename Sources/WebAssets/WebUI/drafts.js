// The drafts of a dataset, and what one of them changes.
import { get, getPage } from "./api.js";
import { changeTable } from "./changes.js";
import { columnTable, pageLinks } from "./columns.js";
import { badge, empty, fill, link, make, note, renderLoaded } from "./dom.js";
import { bytes, date, number } from "./format.js";
import { use } from "./resources.js";
import { changed, datasetFields, view } from "./view.js";

const PAGE_SIZE = 100;

const COLUMNS = {
  name: { title: "Draft", content: (draft) => link(changed({ draft: draft.name, after: "" }), draft.name, { class: "name" }) },
  entries: {
    title: "Entries", help: "Files and directories written. Until writes are merged, a path can count more than once",
    isNumber: true, content: (draft) => number(draft.changes),
  },
  size: { title: "Size", isNumber: true, content: (draft) => bytes(draft.bytes) },
  health: { title: "Health", content: (draft) => badge(draft.health) },
  updated: { title: "Last write", isOptional: true, content: (draft) => date(draft.updated) },
};

export function showDrafts({ entry }) {
  const dataset = { name: entry.name, owner: datasetFields(entry).owner };
  const drafts = use(JSON.stringify(["drafts", dataset]), (signal) => getPage("/drafts", dataset, { signal }));
  const all = drafts.value?.items ?? [];
  const selected = all.find((draft) => draft.name === view.draft) ?? all[0];
  renderLoaded("drafts", drafts, ({ items }) => (items.length > 0
    ? columnTable(COLUMNS, items, { isCurrent: (draft) => draft === selected })
    : empty("No drafts. Writes through S3 or with --draft stay in a draft until it is committed.")));
  if (!selected) return fill("draft-changes");

  // Listing changes reads content, so it is repeated only after a write or a commit.
  const query = { ...dataset, draft: selected.name, after: view.after, limit: PAGE_SIZE };
  const page = use(JSON.stringify(["draft", dataset, selected.name]), (signal) => get("/drafts/changes", query, { signal }),
    { query: [view.after, selected, entry.latest?.version], isLive: false });
  renderLoaded("draft-changes", page, ({ changes, next }) => [
    make("h3", {}, `Changes in ${selected.name}`, entry.latest && `, against version ${entry.latest.version}`),
    changes.length === 0 ? empty("No changes.") : changeTable(changes.map(({ change, path, type, size }) =>
      ({ change, path: path + (type === "directory" ? "/" : ""), size: size != null && bytes(size) }))),
    pageLinks(next),
    note("A draft is not part of any version until ", make("code", {}, "ingest-cli commit"), " makes one from it."),
  ], [selected.name, entry.latest?.version]);
}

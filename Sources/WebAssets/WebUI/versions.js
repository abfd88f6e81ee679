// The versions and tags of a dataset.
import { restoreButton, rollbackButton } from "./actions.js";
import { catalogPath, getPage } from "./api.js";
import { columnTable, pageLinks, pinColumns } from "./columns.js";
import { empty, link, make, renderLoaded, tag } from "./dom.js";
import { actor, counted, date, number } from "./format.js";
import { use } from "./resources.js";
import { changed, datasetFields, sibling, view } from "./view.js";

const PAGE_SIZE = 50;
/** The other tags appear only beside their versions. */
const TAG_LIMIT = 50;

export function showVersions({ entry, version: selected, may }) {
  const query = { owner: datasetFields(entry).owner, removed: view.removed && true, after: view.after, limit: PAGE_SIZE };
  const page = use(JSON.stringify(["versions", entry.name, query.owner, view.removed]),
    (signal) => getPage(catalogPath(entry.name, "versions"), query, { signal }), { query });
  renderLoaded("versions", page, ({ items, next }) => [
    make("div", { class: "bar" }, tagLinks(entry.tags), (view.removed || entry.removed_versions > 0) && link(
      changed({ removed: view.removed ? "" : "1", after: "" }),
      view.removed ? "Show the live versions" : `Show ${counted(entry.removed_versions, "removed version")}`,
      { class: "push", "data-key": "removed" })),
    items.length > 0
      ? columnTable(columnsFor(entry, may), items, { isCurrent: (row) => row.version === selected?.version })
      : empty("No versions."),
    pageLinks(next),
  ], [entry, selected?.version, may]);
}

function tagLinks(tags) {
  const names = Object.keys(tags).sort((a, b) => tags[b] - tags[a]);
  return names.length > 0 && [
    make("span", { class: "note" }, "Tags"),
    names.slice(0, TAG_LIMIT).map((name) => link(sibling({ version: name }), `${name} → ${tags[name]}`, { class: "tag" })),
    names.length > TAG_LIMIT && make("span", { class: "note" }, `and ${number(names.length - TAG_LIMIT)} more`),
  ];
}

function columnsFor(entry, may) {
  const { size, unique, files, health, date: added } = pinColumns((row) => row.pin);
  const version = {
    title: "Version",
    content: (row) => [
      view.removed ? row.version : link(sibling({ version: row.version }), `Version ${row.version}`, { class: "name", "data-key": `version ${row.version}` }),
      [...(row.version === entry.latest?.version ? ["latest"] : []), ...row.tags].map((name) => [" ", tag(name)]),
      row.locked_until && [" ", tag(`locked until ${date(row.locked_until)}`)],
      row.message && make("div", { class: "note brief", title: row.message }, row.message),
    ],
  };
  if (view.removed) {
    const until = { title: "Restorable until", content: (row) => date(row.removed_until) };
    const removed = {
      title: "Removed", isOptional: true,
      content: (row) => row.removed_at && [date(row.removed_at), row.removed_by && make("div", { class: "note" }, `by ${actor(row.removed_by)}`)],
    };
    const restore = { title: "Actions", isNumber: true, content: (row) => restoreButton(entry, row) };
    return { version, size: { ...size, isOptional: true }, added, removed, until, ...(may.change && { restore }) };
  }
  const changes = {
    title: "Compare",
    content: (row) => link(sibling({ version: row.version, tab: "changes" }), "Changes",
      { "data-key": `changes ${row.version}`, "aria-label": `Changes in version ${row.version}` }),
  };
  const rollback = {
    title: "Actions", isNumber: true, isOptional: true,
    content: (row) => row.version !== entry.latest?.version && rollbackButton(entry, row),
  };
  return { version, size, unique, files, health, added, changes, ...(may.edit && entry.versions > 1 && { rollback }) };
}

// The page of a dataset or of a plain pin: its heading, its figures and its tabs.
import { lockButton, restoreButton, rollbackButton, tagButton, usePermissions } from "./actions.js";
import { catalogPath, get } from "./api.js";
import { showDatasetAudit } from "./audit.js";
import { showChanges } from "./changes.js";
import { useInScenario } from "./cluster.js";
import { badge, element, facts, failure, link, loaded, make, note, render, tag } from "./dom.js";
import { showDrafts } from "./drafts.js";
import { showFiles } from "./files.js";
import { bytes, counted, date, number, pinName, redundancy, short, tolerance } from "./format.js";
import { showPlacement } from "./placement.js";
import { showPolicy } from "./policy.js";
import { use } from "./resources.js";
import { showSnippets } from "./snippets.js";
import { showVersions } from "./versions.js";
import { pinFields, scenario, setView, sibling, view } from "./view.js";

/** `needs` names the fields of the subject that a tab uses; `panels` are the elements that it fills. */
const TABS = {
  files: { title: "Files", needs: ["pin"], panels: ["browser"], show: showFiles },
  read: { title: "Read", needs: ["pin"], panels: ["snippets"], show: showSnippets },
  versions: { title: "Versions", needs: ["entry"], panels: ["versions"], show: showVersions, count: (entry) => entry.versions },
  changes: { title: "Changes", needs: ["entry", "pin"], panels: ["comparison"], show: showChanges },
  drafts: { title: "Drafts", needs: ["entry"], panels: ["drafting", "browser"], show: showDrafts, count: (entry) => entry.drafts?.length ?? 0 },
  policy: { title: "Policy", needs: ["entry"], panels: ["policy"], show: showPolicy },
  placement: { title: "Placement", needs: ["pin"], panels: ["placement", "browser"], show: showPlacement },
  audit: { title: "Audit", needs: ["entry"], panels: ["dataset-audit"], show: showDatasetAudit },
};

export function showDataset(peers) {
  const resource = view.dataset ? useVersion() : usePin(view.root);
  const subject = { ...resource.value, may: resource.value?.entry && usePermissions(resource.value.entry) };
  // Alerts and older links name a version by its root.
  if (!view.dataset && subject.pin && pinFields(subject.pin).dataset) return setView({ root: "", ...pinFields(subject.pin) });
  const tabs = Object.keys(TABS).filter((name) => TABS[name].needs.every((field) => subject[field]));
  const tab = [view.tab, "files", subject.entry?.drafts && "drafts", "versions"].find((name) => tabs.includes(name));
  const name = view.dataset || (subject.pin ? pinName(subject.pin) : short(view.root));
  render("dataset-name", name, () => name);
  render("dataset-state", subject, () => state(subject));
  render("dataset-actions", subject, () => actions(subject));
  render("facts", [resource.value, resource.error?.message], () => loaded(resource, figures));
  render("tabs", [tabs, tab, subject.entry?.versions, subject.entry?.drafts], () => tabs.map((key) => tabLink(key, tab, subject)));
  element("tabs").parentElement.hidden = !tab;
  for (const panel of document.querySelectorAll(".panel")) panel.hidden = !TABS[tab]?.panels.includes(panel.id);
  // Without a version there is no file browser, but an upload can make the first one.
  element("first-upload").hidden = !subject.may?.edit || subject.entry.versions > 0;
  TABS[tab]?.show(subject, peers);
}

/** A resource of `{entry, version, pin}`, or of `{entry, missing}` with the reason if there is no such version. */
function useVersion() {
  const { dataset, owner, version: selector } = view;
  const resource = use(JSON.stringify(["dataset", dataset, owner, selector]), async (signal) => {
    const [entry, selected] = await Promise.all([
      get(catalogPath(dataset), { owner }, { signal }),
      selector && get(catalogPath(dataset, "versions", selector), { owner }, { signal }).catch((error) => {
        if (error.status === 400 || error.status === 404) return { missing: error.message };
        throw error;
      }),
    ]);
    if (selected.missing) return { entry, ...selected };
    const version = selected || entry.latest;
    return { entry, version, pin: version?.pin };
  });
  const pin = resource.value?.pin;
  if (!pin || (!view.at && view.without.length === 0)) return resource;
  // The catalog describes only the present, without failures.
  const { value, error } = usePin(pin.root);
  if (view.at && !value) return { error };
  const { health, shards, tolerated_failures } = value?.pin ?? pin;
  return { error, value: { ...resource.value, pin: { ...pin, health, shards, tolerated_failures } } };
}

function usePin(root) {
  if (!view.at) {
    const query = { without: view.without };
    return use(`pin ${root}`, async (signal) => ({ pin: await get(`/datasets/${encodeURIComponent(root)}`, query, { signal }) }), { query });
  }
  const { value, error } = useInScenario(`past pin ${root}`, "/overview", { search: root });
  const pin = value?.datasets.find((candidate) => candidate.root === root);
  return { value: pin && { pin }, error: error ?? (value && !pin ? new Error("This root was not pinned at that time.") : undefined) };
}

function state({ entry, version, pin }) {
  const isLatest = version && version.version === entry.latest?.version;
  return [
    version && [make("strong", {}, `Version ${version.version}`), isLatest && tag("latest"), version.tags.map(tag)],
    pin && badge(pin.health),
    view.version && !isLatest && entry?.latest && link(sibling({ version: "", tab: view.tab, path: view.path }), "Go to the latest version"),
  ];
}

function actions({ entry, version, may }) {
  if (!version) return null;
  if (version.removed_until) return may.change && restoreButton(entry, version);
  const isEarlier = entry.latest && version.version !== entry.latest.version;
  return [may.edit && isEarlier && rollbackButton(entry, version), may.change && tagButton(entry, version), may.remove && lockButton(entry, version)];
}

function figures({ entry, version, pin, missing }) {
  if (missing) return failure({ message: missing });
  if (!pin) return note(entry.removed_versions > 0 ? "All versions of this dataset have been removed." : "This dataset has no version yet.");
  return [
    version?.message && make("p", { class: "message" }, version.message),
    version?.removed_until && make("p", { class: "alarm" }, `This version has been removed. It can be restored until ${date(version.removed_until)}.`),
    facts({
      "Size": bytes(pin.logical_bytes),
      "Files": pin.files != null && number(pin.files),
      "Unique": bytes(pin.unique_bytes),
      "Shared": bytes(pin.stored_bytes - pin.unique_bytes),
      "Compressed": pin.uncompressed_bytes && `${bytes(pin.uncompressed_bytes)} to ${bytes(pin.stored_bytes)}`,
      "Shards": number(pin.shards.total),
      "Redundancy": redundancy(pin.redundancy),
      "Shared shards": pin.shared_redundancy?.map((form) => redundancy(form)).join(", "),
      "Converting": pin.converting_shards && counted(pin.converting_shards, "shard"),
      "Changing compression": pin.pending_compression_shards && counted(pin.pending_compression_shards, "shard"),
      "Survives": pin.tolerated_failures && tolerance(pin.tolerated_failures),
      "Verified": pin.verified_at && date(pin.verified_at),
      "Owner": pin.owner_name || pin.owner,
      "Author": version?.author && (version.author_name ? `${version.author_name} (${version.author})` : `token ${version.author}`),
      "Added": date(pin.created),
      "Locked until": version?.locked_until && date(version.locked_until),
      "Expires": pin.expire_at && date(pin.expire_at),
    }),
    note("Root ", make("code", {}, pin.root)),
  ];
}

function tabLink(tab, current, { entry }) {
  const { title, count } = TABS[tab];
  const target = sibling({ tab, path: view.path, file: view.file, ...(tab === "placement" && scenario()) });
  return link(target, [title, count && [" ", make("span", { class: "note" }, number(count(entry)))]],
    { "data-key": `tab ${tab}`, "aria-current": tab === current && "page" });
}

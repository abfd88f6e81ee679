// The buttons that change a dataset. Each appears only if the token may use it.
import { catalogPath, get, request } from "./api.js";
import { confirmAction, field } from "./dialog.js";
import { make } from "./dom.js";
import { bytes, counted, date } from "./format.js";
import { use } from "./resources.js";
import { address, datasetFields, isDotSegment, navigate, view } from "./view.js";

/** `{edit, change, remove}`, all undefined until the daemon has responded. */
export function usePermissions(entry) {
  const { dataset, owner } = datasetFields(entry);
  const load = (signal) => get(catalogPath(dataset, "permissions"), { owner }, { signal });
  return use(JSON.stringify(["permissions", dataset, owner]), load, { isLive: false }).value ?? {};
}

/** @param label For screen readers, if the text does not name the subject. */
export const actionButton = (key, text, action, label) =>
  make("button", { type: "button", class: "action", "data-key": key, "aria-label": label, onclick: () => confirmAction(action()) }, text);

/** How to undo a change that makes a new version. */
export const undoText = ({ latest, policy }) =>
  `You can roll back to version ${latest.version}${policy.retention ? " until the retention rules remove it" : ""}.`;

/** Changes the dataset that the page shows. Requests name it, and after a rename the name can mean another one. */
export async function send(method, path, entry, query, headers) {
  const { owner } = datasetFields(entry);
  const current = await get(catalogPath(entry.name), { owner });
  if (current.id !== entry.id || current.created !== entry.created) {
    throw new Error(`${entry.name} was renamed, removed or restored meanwhile, so nothing was changed. Cancel, and look at it again.`);
  }
  return get(path, { owner, ...query }, { method, headers });
}

/** For `catch`: explains a false condition in terms of the dialog. */
export const ifOutdated = (message) => (error) => {
  throw error.isFalseCondition ? new Error(message) : error;
};

export const commitButton = (entry, draft) => actionButton(`commit ${draft.name}`, "Commit", () => ({
  title: `Commit the draft ${draft.name}`,
  text: `Everything that the draft contains at that moment becomes the next version of ${entry.name}.`,
  fields: field("Message", "message", { maxlength: 1000 }),
  button: "Commit",
  async perform({ message }) {
    // The daemon compares the draft with this version or a later one.
    const { latest } = await get(catalogPath(entry.name), { owner: datasetFields(entry).owner });
    const query = { message: message.trim() };
    return commit(entry, draft, query).catch((error) => {
      if (error.code !== "commit-conflict") throw error;
      return overwriting(entry, draft, error, { ...query, "if-version": latest?.version ?? 0 });
    });
  },
}));

const overwriting = (entry, draft, conflict, query) => ({
  title: `The draft ${draft.name} has conflicts`,
  text: conflict.message,
  // The second click of a double click must not confirm this.
  fields: field("Overwrite the newer changes", "overwrite", { type: "checkbox", required: true }),
  button: "Overwrite", isRisky: true,
  perform: () => commit(entry, draft, { ...query, overwrite: true })
    .catch(ifOutdated(`${entry.name} has changed again, so nothing was committed. Cancel, and commit again to see the conflicts.`)),
});

async function commit(entry, draft, query) {
  const { version, warning } =
    await send("POST", "/drafts/commit", entry, { name: entry.name, draft: draft.name, ...query }, { "If-Match": `"${draft.id}"` });
  navigate(address({ ...datasetFields(entry), version }));
  return warning;
}

export const discardButton = (entry, draft) => actionButton(`discard ${draft.name}`, "Discard", () => ({
  title: `Discard the draft ${draft.name}`,
  text: `This deletes ${counted(draft.changes, "uncommitted change")} (${bytes(draft.bytes)}) to ${entry.name}. It cannot be undone.`,
  button: "Discard", isRisky: true,
  async perform() {
    await send("DELETE", "/drafts", entry, { name: entry.name, draft: draft.name }, { "If-Match": draft.etag })
      .catch(ifOutdated("The draft has new changes, so nothing was discarded. Cancel, and look at it again."));
  },
}));

export const tagButton = (entry, { version }) => actionButton(`tag ${version}`, "Tag", () => ({
  title: `Tag version ${version}`,
  text: "A tag names the version, and protects it from retention, expiry and removal until the tag is removed.",
  fields: field("Tag", "tag", { required: true, maxlength: 64 }),
  button: "Tag",
  async perform({ tag }) {
    if (isDotSegment(tag)) throw new Error(`"${tag}" is not a valid tag.`);
    await send("PUT", catalogPath(entry.name, "tags", tag), entry, { version });
  },
}));

export const lockButton = (entry, { version, locked_until: end }) => actionButton(`lock ${version}`, end ? "Extend lock" : "Lock", () => ({
  title: `Lock version ${version}`,
  text: (end ? `It is locked until ${date(end)}. ` : "")
    + "Until a lock ends, no token can remove the version or lower its redundancy, not even an admin's. A lock cannot be shortened.",
  fields: field("Days from now", "days", { type: "number", required: true, min: 1, step: 1 }),
  button: "Lock", isRisky: true,
  async perform({ days }) {
    await send("PUT", catalogPath(entry.name, "versions", version, "lock"), entry, { for: `${Number(days)}d` });
  },
}));

export const restoreButton = (entry, { version }) => actionButton(`restore ${version}`, "Restore", () => ({
  title: `Restore version ${version}`,
  text: `It becomes a live version of ${entry.name} again, with the same number.`,
  button: "Restore",
  async perform() {
    await send("POST", catalogPath(entry.name, "versions", version, "restore"), entry);
    navigate(address({ ...datasetFields(entry), version, tab: "versions" }));
  },
}));

const contents = ({ files, logical_bytes: size }) => (files == null ? bytes(size) : `${counted(files, "file")}, ${bytes(size)}`);

export const rollbackButton = (entry, { version, pin }) => actionButton(`rollback ${version}`, "Roll back", () => ({
  title: `Roll back to version ${version}`,
  text: [
    `The next version has the files of version ${version} (${contents(pin)}) instead of those of version `
      + `${entry.latest.version} (${contents(entry.latest.pin)}). ${undoText(entry)}`,
    entry.drafts && " Uncommitted drafts stay.",
    pin.health === "unavailable" && make("strong", { class: "alarm" }, ` Some data of version ${version} cannot be read now.`),
  ],
  button: "Roll back",
  async perform() {
    const query = { root: pin.root, rollback: version, "if-version": entry.latest.version, message: `Roll back to version ${version}` };
    await send("POST", catalogPath(entry.name, "versions"), entry, query)
      .catch(ifOutdated(`Version ${entry.latest.version} is no longer the newest, so nothing was changed. Cancel, and look at it again.`));
    navigate(address({ ...datasetFields(entry), tab: view.tab === "versions" ? "versions" : "" }));
  },
}), `Roll back to version ${version}`);

/** The daemon decides who may, and responds to others as if the upload did not exist. */
export const abortButton = (upload) => actionButton(`abort ${upload.id}`, "Abort", () => ({
  title: `Abort the upload ${upload.name ? `to ${upload.name}` : upload.id}`,
  text: "This releases its space and quota. Its client must then send everything again.",
  button: "Abort", isRisky: true,
  async perform() {
    await request(`/uploads/${upload.id}`, {}, { method: "DELETE" }).catch((error) => {
      throw error.status === 404 ? new Error("Only its owner or an admin can abort this upload.") : error;
    });
  },
}));

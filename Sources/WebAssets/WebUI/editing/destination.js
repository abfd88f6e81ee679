// Where an upload goes, and what it does there. Adding never removes a file; only `replacement` does.
import { undoText } from "../actions.js";
import { catalogPath, get } from "../api.js";
import { counted } from "../format.js";
import { datasetFields, isDotSegment } from "../view.js";

/** The default of `ingest-cli add`, so that both produce the same root. */
const PROFILE = "unixfs-v1-2025";
/** Each name costs a request. */
const LOOKUP_LIMIT = 20;
const NAME_LIMIT = 3;

/** The names at one depth of the selection. */
const namesAt = (depth, entries) => [...new Set(entries.map((entry) => entry.path.split("/")[depth]).filter(Boolean))];

export const topNames = (entries) => namesAt(0, entries);

const isOneFolder = (entries) => topNames(entries).length === 1 && entries.some((entry) => !entry.file || entry.path.includes("/"));

/** The query of an upload whose selection is the entire root. One folder is that root, and files keep their names. */
const asRoot = (entries) => ({ profile: PROFILE, "wrap-with-directory": !isOneFolder(entries) });

function listed(names) {
  const shown = names.slice(0, NAME_LIMIT).join(", ");
  return names.length > NAME_LIMIT ? `${shown} and ${names.length - NAME_LIMIT} more` : shown;
}

const ifFound = (request) => request.catch((error) => {
  if (error.status !== 404) throw error;
});

/**
 * Returns `{dataset, query, effect, warning}`. `dataset` is the existing catalog entry. Without `query`, the files cannot be added.
 * The conditions in `query` make the upload fail if it would no longer do what `effect` and `warning` say.
 *
 * @param place.isOpen The page shows the dataset, which `owner` may select.
 * @param place.isExact False if the page's folder was decoded with replacement characters.
 * @throws If the token may not write to a dataset of that name.
 */
export async function planAddition(entries, { name, owner, folder, isOpen, isExact = true }) {
  if (name === "") return { query: asRoot(entries), effect: "Without a name, the files are stored as a pin, which only its CID identifies." };
  if (isDotSegment(name)) throw new Error(`"${name}" cannot be the name of a dataset.`);
  const dataset = await writableDataset(name, owner);
  if (isOpen && !dataset) throw new Error(`There is no dataset ${name}. It may have been renamed or removed.`);
  // A query can name only a path that is UTF-8.
  if (folder.includes("\uFFFD") && !isExact) throw new Error("The name of this folder is not valid UTF-8. Enter another folder.");
  const parts = folder.split("/").filter((part) => part && part !== ".");
  // A folder stands for the dataset if it creates it, or has its name.
  const isTop = parts.length === 0 && isOneFolder(entries) && !isOpen && (!dataset || topNames(entries)[0] === name);
  const names = namesAt(isTop ? 1 : 0, entries);
  // Below a final slash, each item keeps its name.
  const query = { name, target: isTop ? "." : `${parts.join("/")}/` };
  const content = `${isTop ? "the contents of " : ""}${listed(topNames(entries))}`;
  if (!dataset) return { query: { ...query, profile: PROFILE, "if-version": 0 }, effect: `Creates the dataset ${name} with ${content}.` };

  const lookUp = async (...path) => (await get("/edits/target", { name, target: path.join("/") || ".", own: true })).entry;
  if ((await lookUp())?.type === "file") {
    return { dataset, warning: `${name} is a single file without a name, so files cannot be added to it.` };
  }
  const found = await Promise.all(names.slice(0, LOOKUP_LIMIT).map((child) => lookUp(...parts, child)));
  const existing = names.filter((_, index) => found[index]);
  const isUnsure = names.length > LOOKUP_LIMIT;
  const warning = overwriteWarning(existing, isUnsure);
  return {
    dataset,
    // With a base, unchanged files take no space. Without one, the size is checked against the quota beforehand.
    // Unlike if-version, if-absent lets a long upload complete while others write to the dataset.
    query: { ...query, base: dataset.latest && warning ? name : null, "if-absent": warning ? null : true },
    effect: `Adds ${content} to ${[name, ...parts].join("/")}. All other files of the newest version stay.`,
    warning,
  };
}

function overwriteWarning(existing, isUnsure) {
  const rule = "Files at the same paths are overwritten.";
  if (existing.length === 0) return isUnsure ? rule : null;
  return isUnsure ? `Some names already exist there, such as ${existing[0]}. ${rule}` : `Already there: ${listed(existing)}. ${rule}`;
}

/** An upload always goes to the caller's dataset of a name. A second one with that name would hide the first from its readers. */
async function writableDataset(name, owner) {
  const own = await ifFound(get(catalogPath(name), { own: true }));
  const meant = owner || !own ? await ifFound(get(catalogPath(name), { owner })) : own;
  const isForeign = meant && (!own || own.owner !== meant.owner);
  if (isForeign) throw new Error(`Only the owner of ${name} can add files to it. For a dataset of your own, choose another name on the Datasets page.`);
  if (own && !(await get(catalogPath(name, "permissions"), { owner: datasetFields(own).owner })).edit) {
    throw new Error(`Your token can only read ${name}.`);
  }
  return own;
}

/** Returns `{dataset, query, effect}` of an upload that becomes the entire next version. It fails if another version comes first. */
export function replacement(entries, dataset) {
  const { name, latest } = dataset;
  const dropped = latest.pin.files == null ? "all files" : `${latest.pin.files > 1 ? "all " : "the "}${counted(latest.pin.files, "file")}`;
  return {
    dataset,
    query: { name, ...asRoot(entries), base: name, "if-version": latest.version, replace: true },
    effect: `This drops ${dropped} of version ${latest.version}. The next version has only the `
      + `${counted(entries.filter((entry) => entry.file).length, "file")} that you selected. `
      + undoText(dataset),
  };
}

// The buttons that rename and delete a file or folder of the newest version.
import { actionButton, ifOutdated, send, undoText } from "../actions.js";
import { field } from "../dialog.js";
import { make } from "../dom.js";
import { counted, decodePath, exactPath, fromFieldText, joinPath, toFieldText } from "../format.js";
import { changed, isDotSegment, navigate } from "../view.js";

/** @param folder Percent-encoded, like `item.segment`. */
export function pathButtons(entry, folder, item) {
  const path = exactPath(joinPath(folder, item.segment));
  return path != null && [renameButton(entry, `/${decodePath(folder)}`, item, path), deleteButton(entry, item, path)];
}

/** The page follows the newest version, in which the selected file may be gone. */
const showResult = () => navigate(changed({ version: "", file: "" }));

const renameButton = (entry, folder, item, path) => actionButton(`rename ${item.segment}`, "Rename", () => ({
  title: `Rename ${path}`,
  text: "To move it, change the folder. A missing folder is created.",
  fields: [
    field("Name", "name", { value: toFieldText(item.name), required: true }), field("Folder", "folder", { value: toFieldText(folder) }),
  ],
  button: "Rename",
  async perform(values) {
    const name = fromFieldText(values.name, item.name);
    if (name.includes("/") || isDotSegment(name)) throw new Error(`"${name}" is not a valid name.`);
    const to = joinPath(...fromFieldText(values.folder, folder).split("/"), name);
    if (to === path) return null;
    // A move would overwrite a file, or merge two folders.
    const { warning } = await send("POST", "/edits/move", entry, { name: entry.name, from: path, to }, { "If-None-Match": "*" })
      .catch(ifOutdated(`${to} already exists. Choose another name, or delete it first.`));
    showResult();
    return warning;
  },
}), `Rename ${item.name}`);

const deleteButton = (entry, item, path) => actionButton(`delete ${item.segment}`, "Delete", () => ({
  title: `Delete ${path}`,
  text: [
    "The next version does not have this ", item.type === "directory" ? ["folder", fileCount(entry, item, path)] : "file",
    `. ${undoText(entry)}`,
  ],
  button: "Delete", isRisky: true,
  async perform() {
    const { warning } = await remove(entry, item, { path })
      .catch(ifOutdated(`${path} has changed, so nothing was deleted. Cancel, and look at it again.`));
    showResult();
    return warning;
  },
}), `Delete ${item.name}`);

/** Removes only the content that the listing shows. */
const remove = (entry, item, query) =>
  send("POST", "/edits/remove", entry, { name: entry.name, ...query }, { "If-Match": `"${item.cid}"` });

/** Counting a large folder takes a while, so the number appears later. */
function fileCount(entry, item, path) {
  const text = make("span", {}, " and everything in it");
  remove(entry, item, { path, "dry-run": true })
    .then(({ removed }) => text.replaceChildren(" and its ", make("strong", {}, counted(removed, "file"))))
    // The deletion itself reports the error.
    .catch(console.warn);
  return text;
}

// The buttons that rename and delete a file or folder of the newest version.
import { actionButton, send, undoText } from "../actions.js";
import { field } from "../dialog.js";
import { make } from "../dom.js";
import { counted, decodePath, joinPath } from "../format.js";
import { changed, isDotSegment, navigate } from "../view.js";

/** @param folder Percent-encoded, like `item.segment`. */
export function pathButtons(entry, folder, item) {
  let path;
  try {
    path = decodeURIComponent(joinPath(folder, item.segment));
  } catch {
    return null; // An edit can name only a path that is UTF-8.
  }
  return [renameButton(entry, folder, item, path), deleteButton(entry, item, path)];
}

/** The page follows the newest version, in which the selected file may be gone. */
const showResult = () => navigate(changed({ version: "", file: "" }));

const renameButton = (entry, folder, item, path) => actionButton(`rename ${item.segment}`, "Rename", () => ({
  title: `Rename ${path}`,
  text: "To move it, change the folder. A missing folder is created.",
  fields: [field("Name", "name", { value: item.name, required: true }), field("Folder", "folder", { value: `/${decodePath(folder)}` })],
  button: "Rename",
  async perform(values) {
    if (values.name.includes("/") || isDotSegment(values.name)) throw new Error(`"${values.name}" is not a valid name.`);
    const to = joinPath(...values.folder.split("/"), values.name);
    if (to === path) return null;
    // A move would overwrite a file, or merge two folders.
    const target = await send("GET", "/edits/target", entry, { name: entry.name, target: to });
    if (target.entry) throw new Error(`${to} already exists. Choose another name, or delete it first.`);
    const { warning } = await send("POST", "/edits/move", entry, { name: entry.name, from: path, to, "if-version": target.version });
    showResult();
    return warning;
  },
}), `Rename ${item.name}`);

const deleteButton = (entry, item, path) => actionButton(`delete ${item.segment}`, "Delete", () => ({
  title: `Delete ${path}`,
  text: [
    "The next version does not have this ", item.type === "directory" ? ["folder", fileCount(entry, path)] : "file",
    `. ${undoText(entry)}`,
  ],
  button: "Delete", isRisky: true,
  async perform() {
    const { warning } = await send("POST", "/edits/remove", entry, { name: entry.name, path });
    showResult();
    return warning;
  },
}), `Delete ${item.name}`);

/** Counting a large folder takes a while, so the number appears later. */
function fileCount(entry, path) {
  const text = make("span", {}, " and everything in it");
  send("POST", "/edits/remove", entry, { name: entry.name, path, "dry-run": true })
    .then(({ removed }) => text.replaceChildren(" and its ", make("strong", {}, counted(removed, "file"))))
    // The deletion itself reports the error.
    .catch(console.warn);
  return text;
}

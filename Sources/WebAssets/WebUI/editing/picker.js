// Collects files from drag and drop and from the file dialogs.
import { element } from "../dom.js";

/** @param onPick Receives a promise of `{path, file}` entries; a directory has no file. */
export function watchPickers(onPick) {
  for (const kind of ["files", "folder"]) {
    const input = element(`pick-${kind}`);
    for (const button of document.querySelectorAll(`.choose-${kind}`)) button.addEventListener("click", () => input.click());
    input.addEventListener("change", () => {
      const entries = [...input.files].map((file) => ({ path: file.webkitRelativePath || file.name, file }));
      input.value = "";
      onPick(Promise.resolve(depthFirst(entries)));
    });
  }
  const overlay = element("drop");
  const hasFiles = (event) => event.dataTransfer.types.includes("Files");
  for (const type of ["dragenter", "dragover"]) {
    addEventListener(type, (event) => {
      if (!hasFiles(event)) return;
      event.preventDefault();
      overlay.hidden = false;
    });
  }
  overlay.addEventListener("dragleave", () => { overlay.hidden = true; });
  addEventListener("drop", (event) => {
    if (!hasFiles(event)) return;
    event.preventDefault();
    overlay.hidden = true;
    onPick(dropped(event.dataTransfer));
  });
}

async function dropped(transfer) {
  // The items are valid only until the first await.
  const items = [...transfer.items].filter((item) => item.kind === "file")
    .map((item) => item.webkitGetAsEntry() ?? item.getAsFile());
  const entries = [];
  for (const item of items) await collect(item, item.name, entries);
  return depthFirst(entries);
}

async function collect(item, path, entries) {
  const read = (operation) => new Promise(operation).catch((error) => {
    throw new Error(`Cannot read ${path}: ${error.message}`);
  });
  if (!item.isDirectory) {
    entries.push({ path, file: item instanceof File ? item : await read(item.file.bind(item)) });
    return;
  }
  entries.push({ path });
  const reader = item.createReader();
  // Each call returns only part of a large directory.
  for (;;) {
    const children = await read(reader.readEntries.bind(reader));
    if (children.length === 0) return;
    for (const child of children) await collect(child, `${path}/${child.name}`, entries);
  }
}

/** Keeps each directory's entries together, so that they share shards. */
function depthFirst(entries) {
  const key = (entry) => entry.path.replaceAll("/", "\0");
  return entries.sort((a, b) => (key(a) > key(b)) - (key(a) < key(b)));
}

// The user's selections. They are kept in the URL fragment, so every view can be linked to.

const DEFAULTS = {
  find: "", sort: "", peer: "", without: [], at: "", root: "", from: "", shard: "", table: "", path: "", file: "",
};

export const view = {};
let listener;

function read() {
  const fields = new URLSearchParams(location.hash.slice(1));
  for (const name of Object.keys(DEFAULTS)) view[name] = fields.get(name) ?? "";
  view.without = view.without.split(",").filter(Boolean);
  view.table = fields.has("table") ? "1" : "";
}

/** @param isNavigation Add a history entry, so that the Back button undoes the change. */
export function setView(changes, isNavigation = false) {
  Object.assign(view, changes);
  const fields = new URLSearchParams(Object.entries(view).filter(([, value]) => value.length > 0));
  history[isNavigation ? "pushState" : "replaceState"](null, "", `#${fields}`);
  listener();
}

export const resetView = () => setView(DEFAULTS, true);

export function selectDataset(root, isNavigation = true) {
  setView({ root, from: "", shard: "", path: "", file: "" }, isNavigation);
}

export function watchView(onChange) {
  listener = onChange;
  read();
  addEventListener("hashchange", () => {
    read();
    listener();
  });
}

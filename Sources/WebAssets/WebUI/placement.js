// The placement tab: the peers, a root's shards, and the shards of the selected file.
import { list } from "./api.js";
import { showServerCards } from "./cards.js";
import { useInScenario } from "./cluster.js";
import { element, failure, fill, make, note, render, renderLoaded } from "./dom.js";
import { showFiles, useLocation } from "./files.js";
import { joinPath } from "./format.js";
import { PAGE_SIZE, pageStart, showShards } from "./matrix.js";
import { setView, view } from "./view.js";

const UNAVAILABLE_LIMIT = 100;
/** More cards would push the matrix off the screen, so they start collapsed. */
const OPEN_PEER_LIMIT = 12;

export function showPlacement(subject, peers) {
  const { pin } = subject;
  const path = joinPath(view.path, view.file);
  const located = path ? useLocation(pin.root, path).value?.shards : null;
  const from = view.from ? Number(view.from) || 0 : pageStart(located?.[0]?.number ?? 0);
  const { value, error } = useInScenario(`shards ${pin.root}`, `/shards/${pin.root}`, { from, limit: PAGE_SIZE });
  element("as-table").checked = Boolean(view.table);
  if (!element("placement-servers").dataset.isInitialized) {
    element("placement-servers").open = peers.length <= OPEN_PEER_LIMIT;
    element("placement-servers").dataset.isInitialized = true;
  }
  showServerCards("placement-peers", peers);
  if (value) {
    showShards({ ...value, from: value.query.from }, peers, located && new Set(located.map((shard) => shard.cid)));
  } else {
    fill("pager");
    renderLoaded("shards", { error });
  }
  showUnavailable(pin);
  showFiles(subject, peers, true);
}

/** Lists files only on request, because the daemon walks the whole dataset for it. */
function showUnavailable({ root, health, shards }) {
  const { without } = view;
  async function load({ target: button }) {
    button.disabled = true;
    const files = list(`/pins/${root}/unavailable`, { without }, UNAVAILABLE_LIMIT + 1);
    button.replaceWith(await files.then(unavailableList, failure));
  }
  render("unavailable", [root, shards.unavailable], () => health === "unavailable" && !view.at
    && make("button", { onclick: load }, `List the files that ${without.length ? "would be" : "are"} unavailable`));
}

function unavailableList(files) {
  if (files.length === 0) return note("Every file is readable.");
  return make("div", {},
    make("p", {}, make("strong", { class: "alarm" }, "Unavailable files")),
    make("ul", { class: "scroll" }, files.slice(0, UNAVAILABLE_LIMIT).map((file) => make("li", { class: file.lost ? "alarm" : "" }, file.path || "(the root)"))),
    files.some((file) => file.lost) && note("The marked files are lost. No offline server or disk can restore them."),
    files.length > UNAVAILABLE_LIMIT
      && note("The list is truncated. ", make("code", {}, "ingest-cli status ROOT --files"), " prints all of it."));
}

element("as-table").addEventListener("change", ({ target }) => setView({ table: target.checked ? "1" : "" }));

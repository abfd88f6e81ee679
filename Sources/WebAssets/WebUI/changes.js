// The differences between two versions of a dataset.
import { catalogPath, get, getPage } from "./api.js";
import { differences } from "./diff.js";
import { cell, element, empty, failure, link, make, note, numberCell, numberHeader, render, renderLoaded, table } from "./dom.js";
import { bytes, decodePath, number } from "./format.js";
import { redraw, use } from "./resources.js";
import { changed, datasetFields, navigate, sibling, view } from "./view.js";

/** A comparison pauses after this many changes or rounds of requests. */
const CHANGE_LIMIT = 200;
const ROUND_LIMIT = 100;

let shownForm = "";

export function showChanges({ entry, version }) {
  const { owner } = datasetFields(entry);
  const base = use(JSON.stringify(["base", entry.name, owner, version.version, view.base]), async (signal) => ({
    version: view.base
      ? await get(catalogPath(entry.name, "versions", view.base), { owner }, { signal })
      : (await getPage(catalogPath(entry.name, "versions"), { owner, after: version.version, limit: 1 }, { signal })).items[0],
  }), { isLive: false });
  const older = base.value?.version;
  showForm(view.base || older?.version || "", view.version || version.version);
  if (!older) return renderLoaded("changes", base, () => empty("This is the oldest version. Enter another one to compare it with."));

  const roots = [older.pin.root, version.pin.root];
  const { value: comparison } = use(`comparison ${roots}`, async (signal) => start(roots, signal), { isLive: false });
  if (!comparison) return render("changes", null, () => note("Comparing…"));
  const { changes, state, error } = comparison;
  render("changes", [roots, changes.length, state], () => [
    make("p", { role: "status" }, summary(comparison)),
    changes.length > 0 && changeTable(changes.map((change) => row(change, older.version, version.version))),
    error && failure(error),
    (state === "paused" || state === "running") && make("button", {
      "data-key": "continue", "aria-disabled": String(state === "running"), onclick: () => advance(comparison),
    }, "Continue"),
    error && make("button", { onclick: () => advance(Object.assign(comparison, initial(roots, comparison.signal))) }, "Retry"),
  ]);
}

/** Polling must not overwrite what the user types. */
function showForm(base, version) {
  const key = `${location.hash} ${base} ${version}`;
  if (shownForm === key) return;
  shownForm = key;
  element("compare-base").value = base;
  element("compare-version").value = version;
}

const initial = (roots, signal) => ({ source: differences(roots, signal), signal, changes: [], state: "paused", error: null });

function start(roots, signal) {
  const comparison = initial(roots, signal);
  queueMicrotask(() => advance(comparison));
  return comparison;
}

async function advance(comparison) {
  if (comparison.state !== "paused") return;
  comparison.state = "running";
  const limit = comparison.changes.length + CHANGE_LIMIT;
  try {
    for (let rounds = 0; comparison.state === "running";) {
      const { done, value } = await comparison.source.next();
      if (value) comparison.changes.push(value);
      if (done) comparison.state = "complete";
      else if (comparison.changes.length >= limit || (!value && ++rounds >= ROUND_LIMIT)) comparison.state = "paused";
      else if (!value) redraw();
    }
  } catch (error) {
    Object.assign(comparison, { error, state: "failed" });
  }
  redraw();
}

function summary({ changes, state }) {
  if (state === "complete" && changes.length === 0) return "The versions are identical.";
  const counts = ["added", "changed", "removed"]
    .map((kind) => `${number(changes.filter(({ change }) => change === kind).length)} ${kind}`).join(", ");
  return counts + { complete: ".", running: " so far. Comparing…", paused: " so far.", failed: " before the failure." }[state];
}

/** Links to the entry in the version that has it. */
function row({ change, path, before, after }, olderNumber, newerNumber) {
  const isDirectory = (after ?? before).type === "directory";
  const parts = path.split("/");
  const place = isDirectory ? { path } : { file: parts.pop(), path: parts.join("/") };
  const name = path ? decodePath(path) + (isDirectory ? "/" : "") : "(the root)";
  return {
    change, path: link(sibling({ version: after ? newerNumber : olderNumber, ...place }), name),
    size: [before, after].filter(Boolean).map((entry) => bytes(entry.size)).join(" → "),
  };
}

export const changeTable = (rows) => table(["Change", "Path", numberHeader("Size")], rows.map(({ change, path, size }) =>
  make("tr", {}, cell(make("span", { class: `badge ${change}` }, change)), make("td", { class: "path" }, path), numberCell(size))));

element("compare").addEventListener("submit", (event) => {
  event.preventDefault();
  navigate(changed({ base: element("compare-base").value.trim(), version: element("compare-version").value.trim() }));
});

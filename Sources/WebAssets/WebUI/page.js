// Loads what the current view needs, polls for changes, and passes the results to the sections.
import { updateActivity } from "./activity.js";
import { get, hasToken, useToken } from "./api.js";
import { arrange, showDatasets, showFacts } from "./datasets.js";
import { element, failure, fill, make, note, render } from "./dom.js";
import { highlightedShards, showFiles } from "./files.js";
import { date } from "./format.js";
import { showHealth, showSummary } from "./health.js";
import { PAGE_SIZE, showShards } from "./matrix.js";
import { describePeers, showPeers, showPreview } from "./peers.js";
import { watchUploads } from "./upload.js";
import { resetView, selectDataset, setView, view, watchView } from "./view.js";
import { showWhy } from "./why.js";

const POLL_INTERVAL = 2000;

/** The latest responses. `overview` and `shards` also hold the query that produced them. */
let overview = null, shards = null, report = null;
/** Loads run one at a time, because the daemon replays only one past state at a time. */
let loading = Promise.resolve();

const overviewQuery = () => ({ at: view.at, without: view.without, search: view.find.trim() });
const shardQuery = () => ({ at: view.at, without: view.without, from: view.from, limit: PAGE_SIZE });
const isFor = (response, query) => JSON.stringify(response?.query) === JSON.stringify(query);
const selectedDataset = () => overview?.datasets.find((dataset) => dataset.root === view.root);

/** @param isPoll Also reload what is already loaded, unless it is a past state. */
function refresh(isPoll) {
  loading = loading.then(() => load(isPoll && !view.at)).catch(showFailure);
  return loading;
}

async function load(isStale) {
  const query = overviewQuery();
  const { root } = view;
  if (isStale || !isFor(overview, query) || (root && !selectedDataset())) {
    overview = { ...await get("/overview", { ...query, include: root }), query };
    showTime();
  }
  element("login").hidden = true;
  element("main").hidden = false;
  showSummary(overview);
  show();
  if (root !== view.root) return; // That change has queued its own load.
  if (selectedDataset()) return loadShards(root, isStale);
  const first = arrange(overview.datasets)[0]?.root ?? "";
  if (root) selectDataset(first, false);
  else if (first) setView({ root: first });
}

async function loadShards(root, isStale) {
  const query = shardQuery();
  if (!isStale && shards?.root === root && isFor(shards, query)) return;
  shards = { ...await get(`/shards/${root}`, query), query };
  show();
}

function show() {
  if (element("query").value !== view.find) element("query").value = view.find;
  element("as-table").checked = Boolean(view.table);
  if (!overview) return;
  const peers = describePeers(overview.peers, view.at ? null : report);
  showPeers(peers);
  showPreview(peers, overview.preview, overview.query.without);
  showDatasets(overview, peers);
  showWhy(peers);
  const dataset = selectedDataset();
  element("dataset").hidden = !dataset;
  if (!dataset) return;
  showFacts(dataset);
  showFiles(dataset, peers);
  if (shards?.root === dataset.root) showShards(shards, peers, highlightedShards());
  else fill("shards", note("Loading…"));
}

/** The slider selects a log index; its right end is the present. */
function showTime() {
  const slider = element("at");
  if (slider.matches(":active")) return;
  const isPast = Boolean(overview.query.at);
  slider.min = overview.first_index;
  slider.max = isPast ? Math.max(slider.max, overview.index + 1) : overview.index;
  slider.value = overview.index;
  const text = isPast ? `${date(overview.time)} (log index ${overview.index})` : "now";
  render("time", text, () => text);
}

function showFailure(error) {
  if (error.needsToken) {
    element("login").hidden = false;
    element("main").hidden = true;
    fill("summary", hasToken() ? failure(error) : "Sign in to continue.");
    return;
  }
  // A link can name a peer or a log index that no longer exists.
  const canReset = error.status === 400 || error.status === 404;
  render("summary", error.message, () => [
    make("strong", { class: "alarm" }, `Request failed: ${error.message} `),
    canReset && make("button", { onclick: resetView }, "Reset view"),
  ]);
}

async function updateHealth() {
  try {
    const previous = report;
    report = await get("/health/report");
    showHealth(report);
    // The datasets must not contradict the report until their next poll.
    if (previous && previous.health !== report.health) refresh(true);
  } catch (error) {
    report = null;
    showHealth(null, error.needsToken ? null : error);
  }
  show();
}

/** Repeats a task while the tab is visible. Slow tasks run less often. */
async function poll(task) {
  const start = performance.now();
  if (!document.hidden) await task();
  setTimeout(poll, Math.min(5 * POLL_INTERVAL, POLL_INTERVAL + 3 * (performance.now() - start)), task);
}

function signIn(token) {
  useToken(token);
  location.reload();
}

element("login").addEventListener("submit", (event) => {
  event.preventDefault();
  signIn(element("token").value.trim());
});
element("sign-out").hidden = !hasToken();
element("sign-out").addEventListener("click", () => signIn(""));
element("query").addEventListener("input", ({ target }) => setView({ find: target.value }));
element("as-table").addEventListener("change", ({ target }) => setView({ table: target.checked ? "1" : "" }));
element("at").addEventListener("change", ({ target }) => setView({ at: target.value === target.max ? "" : target.value }));

watchView(() => {
  show();
  refresh(false);
});
watchUploads(() => overview);
// Separate loops, so that a slow probe or an unreachable coordinator delays nothing else.
poll(() => refresh(true));
poll(updateHealth);
poll(() => updateActivity(overview?.peers ?? []).catch((error) => fill("uploads", failure(error))));

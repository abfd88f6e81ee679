// The imports that the token may see, running ones first.
import { list } from "./api.js";
import { columnTable } from "./columns.js";
import { element, link, make, note, renderLoaded } from "./dom.js";
import { bytes, counted, date, number, peerName, speed } from "./format.js";
import { use } from "./resources.js";
import { address, datasetFields, isDotSegment } from "./view.js";

const IMPORT_LIMIT = 50;
const IDLE_MILLISECONDS = 300_000;
/** The class of each state's badge. The other states mean that the import is running. */
const ENDED_STATES = { done: "healthy", incomplete: "degraded", failed: "failed", cancelled: "" };

const isRunning = (job) => !Object.hasOwn(ENDED_STATES, job.state);

const columnsFor = (peers) => ({
  name: {
    title: "Import",
    content: (job) => [
      destination(job), make("div", { class: "note brief", title: job.source }, job.source),
      job.error && make("div", { class: "note alarm" }, job.error),
      omissions(job, "failed", job.failures), omissions(job, "skipped", job.skips),
      omissions(job, "warned", job.warnings, "with a warning"),
      job.kept_bytes > 0 && make("div", { class: "note" }, `${bytes(job.kept_bytes)} is kept. Repeat the import to continue it.`),
    ],
  },
  state: { title: "State", content: (job) => make("span", { class: `badge ${ENDED_STATES[job.state] ?? "busy"}` }, job.state) },
  progress: { title: "Fetched", isWrapped: true, content: progress },
  peers: { title: "Servers", isOptional: true, isWrapped: true, content: (job) => job.peers.map((id) => peerName(peers, id)).join(", ") || "–" },
  created: { title: "Started", isOptional: true, content: (job) => date(job.created) },
});

export function showImports(peers) {
  const jobs = use("imports", async () => (await list("/imports")).reverse().sort((a, b) => isRunning(b) - isRunning(a)));
  element("imports").parentElement.hidden = !jobs.value?.length && !jobs.error;
  renderLoaded("imports", jobs, (all) => [
    columnTable(columnsFor(peers), all.slice(0, IMPORT_LIMIT)),
    all.length > IMPORT_LIMIT && note(`Showing ${IMPORT_LIMIT} of ${number(all.length)}.`),
  ]);
}

/** A new dataset may not exist before the import's commit. */
function destination({ id, dataset: name, owner, path, version }) {
  const text = name + (version ? `@${version}` : "") + (path === "." ? "" : `/${path}`);
  if (!version || isDotSegment(name)) return make("span", { class: "name" }, text);
  return link(address({ ...datasetFields({ name, owner }), version }), text, { class: "name", "data-key": id });
}

function progress(job) {
  if (job.state === "listing") return make("progress", { "aria-label": "Listing the source" });
  // The sizes of URLs can be unknown until they are fetched.
  const [value, max] = job.bytes > 0 ? [job.fetched_bytes, job.bytes] : [job.fetched_objects, job.objects];
  return [
    isRunning(job) && max > 0 && make("div", {}, make("progress", { value, max, "aria-label": "Fetched" })),
    bytes(job.fetched_bytes), job.bytes > job.fetched_bytes && ` of ${bytes(job.bytes)}`,
    make("div", { class: "note" }, `${number(job.fetched_objects)} of ${counted(job.objects, "object")}`,
      job.unchanged > 0 && `, ${number(job.unchanged)} unchanged`, job.removed > 0 && `, ${number(job.removed)} removed`),
    job.state === "fetching" && make("div", { class: "note" }, activity(job)),
  ];
}

/** The mean rate since the start. */
function activity({ created, updated, bytes: total, fetched_bytes: fetched }) {
  if (Date.now() - Date.parse(updated) > IDLE_MILLISECONDS) return `Idle since ${date(updated)}`;
  const rate = fetched / Math.max(1, (Date.parse(updated) - Date.parse(created)) / 1000);
  return rate > 0 && speed(rate, total > fetched ? (total - fetched) / rate : null);
}

const omissions = (job, kind, listed, label = kind) => job[kind] > 0 && make("details", { class: "note", "data-key": `${kind} ${job.id}` },
  make("summary", { class: kind === "failed" && "alarm", "data-key": `show ${kind} ${job.id}` }, `${counted(job[kind], "object")} ${label}`),
  make("ul", {}, listed.map(({ path, reason }) => make("li", {}, make("bdi", {}, path), `: ${reason}`)),
    job[kind] > listed.length && make("li", {}, `and ${number(job[kind] - listed.length)} more`)));

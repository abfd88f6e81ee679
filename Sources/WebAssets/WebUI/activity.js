// The activity page: uploads, imports and repair on all peers, and this peer's fetches and workers.
import { abortButton } from "./actions.js";
import { list } from "./api.js";
import { columnTable } from "./columns.js";
import { element, link, make, note, renderLoaded, withCode } from "./dom.js";
import { bytes, counted, date, number, peerName, short, speed } from "./format.js";
import { showImports } from "./imports.js";
import { showRepair } from "./repair.js";
import { use } from "./resources.js";
import { address } from "./view.js";

const UPLOAD_LIMIT = 200;
const FETCH_LIMIT = 50;

/** A single-request upload has no acknowledged offset. */
const offsetOf = (upload) => upload.offset ?? upload.received;

const uploadColumns = (peers) => ({
  name: { title: "Name", content: (upload) => upload.name || short(upload.id) },
  coordinator: {
    title: "Server", isOptional: true,
    content: (upload) => link(address({ page: "peers", peer: upload.coordinator }), peerName(peers, upload.coordinator), { "data-key": upload.id }),
  },
  received: {
    title: "Received",
    content: (upload) => [offsetOf(upload) == null ? "unknown" : bytes(offsetOf(upload)), upload.length != null && ` of ${bytes(upload.length)}`],
  },
  progress: {
    title: "Progress", isOptional: true,
    content: (upload) => offsetOf(upload) != null && upload.length > 0 && make("progress", { max: upload.length, value: offsetOf(upload) }),
  },
  rate: {
    title: "Rate", isNumber: true, isWrapped: true,
    content: (upload) => upload.idle ? [`Idle since ${date(upload.last_active ?? upload.opened)} `, abortButton(upload)]
      : upload.bytes_per_second > 0 && speed(upload.bytes_per_second, upload.seconds_left),
  },
  shards: { title: "Shards", isNumber: true, isOptional: true, content: (upload) => number(upload.shards_sealed) },
  reserved: { title: "Reserved", isNumber: true, isOptional: true, content: (upload) => bytes(upload.reserved_bytes) },
});

const FETCH_COLUMNS = {
  name: {
    title: "Name",
    content: (job) => [
      job.state === "pinned" ? link(address({ root: job.cid }), job.name || short(job.cid)) : job.name || short(job.cid),
      job.error && make("div", { class: "note alarm" }, job.error),
    ],
  },
  state: { title: "State", content: (job) => job.state },
  size: { title: "Fetched", isNumber: true, content: (job) => bytes(job.bytes) },
};

const WORKER_COLUMNS = {
  name: {
    title: "Worker",
    content: (worker) => [
      worker.name, worker.progress && make("div", { class: "note" }, worker.progress),
      worker.state === "failing" && make("div", { class: "note alarm" }, worker.last_error),
    ],
  },
  state: { title: "State", content: (worker) => make("span", { class: `badge ${worker.state}` }, worker.state) },
  backlog: { title: "Backlog", isNumber: true, content: (worker) => number(worker.backlog) },
  completed: { title: "Completed", isNumber: true, isOptional: true, content: (worker) => number(worker.completed) },
  errors: { title: "Errors", isNumber: true, content: (worker) => number(worker.errors) },
};

const isIdle = (worker) => !["busy", "failing"].includes(worker.state) && !worker.backlog;

export function showActivity(peers) {
  showImports(peers);
  showRepair("repair", peers, true);
  renderLoaded("uploads", use("uploads", () => list("/uploads", {}, UPLOAD_LIMIT)), (uploads) => [
    uploads.length > 0 ? columnTable(uploadColumns(peers), uploads) : note("No uploads in progress."),
    uploads.filter((upload) => upload.waiting).map((upload) => note(withCode(upload.waiting.note))),
    uploads.length === UPLOAD_LIMIT && note(`Showing the first ${UPLOAD_LIMIT}.`),
  ]);
  const fetches = use("fetches", async () => (await list("/fetches")).slice(-FETCH_LIMIT).reverse());
  element("fetches").parentElement.hidden = !fetches.value?.length && !fetches.error;
  renderLoaded("fetches", fetches, (jobs) => columnTable(FETCH_COLUMNS, jobs));
  const workers = use("workers", () => list("/workers"));
  // A token that is restricted to datasets may not list them.
  element("workers").parentElement.hidden = workers.error?.status === 403;
  renderLoaded("workers", workers, (all) => {
    const [active, idle] = [all.filter((worker) => !isIdle(worker)), all.filter(isIdle)];
    return [
      active.length > 0 && columnTable(WORKER_COLUMNS, active),
      make("details", { "data-key": "idle workers" },
        make("summary", { class: "note", "data-key": "show idle workers" }, counted(idle.length, "idle worker")), columnTable(WORKER_COLUMNS, idle)),
    ];
  });
}

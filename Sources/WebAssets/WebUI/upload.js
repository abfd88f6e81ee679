// The upload form: options, progress and outcome.
import { element, failure, fill, make } from "./dom.js";
import { bytes, counted } from "./format.js";
import { watchPickers } from "./picker.js";
import { upload } from "./transfer.js";
import { selectDataset, setView } from "./view.js";

/** The default of `ingest-cli add`, so that both produce the same root. */
const PROFILE = "unixfs-v1-2025";
const ERASURE_CODES = [[2, 1], [3, 2], [4, 2], [6, 3], [8, 4]];

let entries = [];
/** Cancels the upload in progress; null if there is none. */
let controller = null;

const topNames = () => [...new Set(entries.map((entry) => entry.path.split("/")[0]))];

/** @param overview Returns the latest response of `GET /overview`. */
export function watchUploads(overview) {
  watchPickers((picked) => prepare(picked, overview()?.peers ?? []));
  element("upload").addEventListener("submit", (event) => {
    event.preventDefault();
    start(parameters(overview().datasets));
  });
  element("upload-cancel").addEventListener("click", () => {
    if (controller) controller.abort(new Error("it was cancelled"));
    else element("upload").hidden = true;
  });
  addEventListener("beforeunload", (event) => {
    if (controller) event.preventDefault();
  });
}

async function prepare(picked, peers) {
  element("upload").hidden = false;
  element("upload").scrollIntoView({ block: "nearest" });
  if (controller) {
    fill("upload-content", "Wait for this upload to complete, or cancel it, before adding more files.");
    return;
  }
  element("upload-options").disabled = element("upload-progress").hidden = true;
  fill("upload-cancel", "Cancel");
  fill("upload-content");
  fill("upload-status", "Reading…");
  try {
    entries = await picked;
    if (entries.length === 0) throw new Error("The selection contains no files.");
  } catch (error) {
    fill("upload-status", failure(error));
    return;
  }
  const files = entries.filter((entry) => entry.file);
  const size = files.reduce((sum, entry) => sum + entry.file.size, 0);
  fill("upload-content", `${counted(files.length, "file")}, ${bytes(size)}. Hidden files are included.`);
  fill("upload-redundancy", redundancyOptions(peers));
  fill("upload-status");
  element("upload-name").value = topNames().length === 1 ? topNames()[0] : "";
  element("upload-options").disabled = false;
  element("upload-start").focus();
}

/** Each value is a query string. */
function redundancyOptions(peers) {
  const option = (value, text) => make("option", { value }, text);
  return [
    option("", "Cluster default"),
    [1, 2, 3].filter((count) => count <= peers.length)
      .map((count) => option(`replication-min=${count}&replication-max=${count}`, counted(count, "replica"))),
    ERASURE_CODES.filter(([data, parity]) => data + parity <= peers.length)
      .map(([data, parity]) => option(`erasure=${data}%2B${parity}`, `Erasure ${data}+${parity}`)),
  ];
}

function parameters(datasets) {
  const name = element("upload-name").value.trim();
  const isNewVersion = datasets.some((dataset) => dataset.name === name);
  return {
    name, profile: PROFILE, base: isNewVersion ? name : null, "wrap-with-directory": topNames().length > 1,
    ...Object.fromEntries(new URLSearchParams(element("upload-redundancy").value)),
  };
}

async function start(query) {
  controller = new AbortController();
  element("upload-options").disabled = true;
  Object.assign(element("upload-progress"), { hidden: false, value: 0 });
  fill("upload-status", "Starting…");
  try {
    const root = await upload(entries, query, controller.signal, showProgress.bind(null, performance.now()));
    fill("upload-status", "Stored as ", make("code", {}, root));
    fill("upload-cancel", "Close");
    setView({ find: "", peer: "", at: "" });
    selectDataset(root);
  } catch (error) {
    fill("upload-status", failure(new Error(`The upload did not complete: ${error.message}`)));
    element("upload-progress").hidden = true;
    element("upload-options").disabled = false;
  }
  controller = null;
}

function showProgress(startTime, sent, total, error) {
  element("upload-progress").value = sent / total;
  const rate = sent / (performance.now() - startTime) * 1000;
  if (error) fill("upload-status", `Retrying: ${error.message}`);
  else if (sent === total) fill("upload-status", "Committing…");
  else fill("upload-status", `${bytes(sent)} of ${bytes(total)} sent, ${bytes(rate)}/s`);
}

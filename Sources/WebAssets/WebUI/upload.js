// The upload form: options, progress and outcome.
import { catalogPath, get, getPage } from "./api.js";
import { element, failure, fill, make } from "./dom.js";
import { bytes, counted, decodePath } from "./format.js";
import { watchPickers } from "./picker.js";
import { reload } from "./resources.js";
import { upload } from "./transfer.js";
import { address, navigate, view } from "./view.js";

/** The default of `ingest-cli add`, so that both produce the same root. */
const PROFILE = "unixfs-v1-2025";
const ERASURE_CODES = [[2, 1], [3, 2], [4, 2], [6, 3], [8, 4]];

let entries = [];
/** The catalog entry of the dataset that gets the files; null for an upload of a whole dataset or pin. */
let destination = null;
/** Cancels the upload in progress; null if there is none. */
let controller = null;
/** The view in which a completed upload is reported; leaving it closes the form. */
let resultLink = null;

const topNames = () => [...new Set(entries.map((entry) => entry.path.split("/")[0]))];

/** @param peers Returns the members of the cluster. */
export function watchUploads(peers) {
  watchPickers((picked) => prepare(picked, peers()));
  element("upload").addEventListener("submit", (event) => {
    event.preventDefault();
    start();
  });
  element("upload-cancel").addEventListener("click", () => {
    if (controller) controller.abort(new Error("it was cancelled"));
    else element("upload").hidden = true;
  });
  addEventListener("hashchange", () => {
    if (resultLink != null && location.hash !== resultLink) element("upload").hidden = true;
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
  resultLink = null;
  Object.assign(element("upload-options"), { disabled: true, hidden: false });
  element("upload-progress").hidden = true;
  fill("upload-cancel", "Cancel");
  fill("upload-title", view.dataset ? `Upload into ${view.dataset}` : "New upload");
  fill("upload-content");
  fill("upload-effect");
  element("upload-whole").hidden = Boolean(view.dataset);
  element("upload-part").hidden = !view.dataset;
  element("upload-folder").value = `/${decodePath(view.path)}`;
  fill("upload-status", "Reading…");
  try {
    [entries, destination] = await Promise.all([picked, view.dataset ? ownDataset(view.dataset, view.owner) : null]);
    if (entries.length === 0) throw new Error("The selection contains no files.");
  } catch (error) {
    fill("upload-status", failure(error));
    return;
  }
  const files = entries.filter((entry) => entry.file);
  const size = files.reduce((sum, entry) => sum + entry.file.size, 0);
  fill("upload-content", `${counted(files.length, "file")}, ${bytes(size)}. Hidden files are included.`);
  fill("upload-redundancy", redundancyOptions(peers));
  fill("upload-effect", destination
    ? "The next version is the newest one plus these files, which replace files at the same paths."
    : "If you have a dataset with this name, its next version contains only these files.");
  fill("upload-status");
  element("upload-message").value = "";
  element("upload-name").value = topNames().length === 1 ? topNames()[0] : "";
  element("upload-options").disabled = false;
  element("upload-start").focus();
}

/** An upload always goes to the caller's dataset of a name, which need not be the one on the page. */
async function ownDataset(name, owner) {
  const shown = await get(catalogPath(name), { owner });
  const own = await get(catalogPath(name), { own: true }).catch((error) => {
    if (error.status !== 404) throw error;
  });
  if (own && own.owner === shown.owner) return own;
  throw new Error(`Only the owner of ${name} can upload into it. To make a dataset of your own, upload on the Datasets page.`);
}

/** Each value is a query string. */
function redundancyOptions(peers) {
  const option = (value, text) => make("option", { value }, text);
  const diskCount = peers.reduce((sum, peer) => sum + (peer.storage.disks ?? 1), 0);
  return [
    option("", "Cluster default"),
    [1, 2, 3].filter((count) => count <= diskCount)
      .map((count) => option(`replication-min=${count}&replication-max=${count}`, counted(count, "replica"))),
    ERASURE_CODES.filter(([data, parity]) => data + parity <= diskCount)
      .map(([data, parity]) => option(`erasure=${data}%2B${parity}`, `Erasure ${data}+${parity}`)),
  ];
}

async function parameters() {
  if (destination) {
    // The dataset's policy and CID options apply. Below a final slash, each item keeps its name.
    const target = element("upload-folder").value.replace(/\/*$/, "/");
    return { name: destination.name, target, message: element("upload-message").value.trim() };
  }
  const name = element("upload-name").value.trim();
  const isNewVersion = name !== "" && (await getPage("/datasets", { name, limit: 1 })).items.length > 0;
  return {
    name, profile: PROFILE, base: isNewVersion ? name : null, "wrap-with-directory": topNames().length > 1,
    ...Object.fromEntries(new URLSearchParams(element("upload-redundancy").value)),
  };
}

async function start() {
  const origin = location.hash;
  controller = new AbortController();
  element("upload-options").disabled = true;
  Object.assign(element("upload-progress"), { hidden: false, value: 0 });
  fill("upload-status", "Starting…");
  try {
    const query = await parameters();
    const { root, dataset, warning } = await upload(entries, query, controller.signal, showProgress.bind(null, performance.now()));
    fill("upload-status", "Stored as ", dataset && `version ${dataset.version}, `, make("code", {}, root),
      dataset?.created === false && ". Nothing has changed.");
    fill("upload-cancel", "Close");
    fill("upload-effect", warning && make("strong", { class: "alarm" }, `Warning: ${warning}.`));
    element("upload-options").hidden = element("upload-progress").hidden = true;
    const path = query.target?.split("/").filter((part) => part && part !== ".").map(encodeURIComponent).join("/");
    // A user who has moved to another page stays there.
    if (location.hash === origin) navigate(address(dataset ? { dataset: dataset.name, path } : { root }));
    resultLink = location.hash;
    reload();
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

// The upload form: options, progress and outcome.
import { confirmAction } from "../dialog.js";
import { element, failure, fill, link, make, note } from "../dom.js";
import { bytes, counted, decodePath, exactPath, fromFieldText, toFieldText } from "../format.js";
import { reload } from "../resources.js";
import { address, datasetFields, navigate, view } from "../view.js";
import { planAddition, replacement, topNames } from "./destination.js";
import { watchPickers } from "./picker.js";
import { defaultText, redundancyOptions } from "./redundancy.js";
import { upload } from "./transfer.js";

/** The pause in typing after which the destination is looked up. */
const TYPING_PAUSE = 250;

let entries = [];
/** The dataset on whose page the files were selected; empty on other pages. */
let opened = {};
/** The folder that the form proposes. */
let openedFolder = "/";
/** What the form says that the upload does; null while that is unknown. */
let plan = null;
/** Counts the changes of the destination, so that the lookup of an earlier one is ignored. */
let revision = 0;
/** Cancels the upload in progress; null if there is none. */
let controller = null;
/** The view in which a completed upload is reported; leaving it closes the form. */
let resultLink = null;

/** @param peers Returns the members of the cluster. */
export function watchUploads(peers) {
  watchPickers((picked) => prepare(picked, peers()));
  for (const id of ["upload-name", "upload-folder"]) element(id).addEventListener("input", () => showPlan(TYPING_PAUSE));
  element("upload").addEventListener("submit", (event) => {
    event.preventDefault();
    submit();
  });
  element("upload-replace").addEventListener("click", confirmReplacement);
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
  const { dataset, owner, path } = view;
  opened = dataset ? { name: dataset, owner, isOpen: true, isExact: exactPath(path) != null } : {};
  openedFolder = `/${dataset ? decodePath(path) : ""}`;
  resultLink = null;
  forgetPlan();
  element("upload").reset();
  Object.assign(element("upload-options"), { disabled: true, hidden: false });
  element("upload-progress").hidden = true;
  element("upload-advanced").open = false;
  element("upload-name").parentElement.hidden = Boolean(dataset);
  element("upload-folder").value = toFieldText(openedFolder);
  fill("upload-cancel", "Cancel");
  fill("upload-title", dataset ? `Add files to ${dataset}` : "Add files");
  fill("upload-content");
  fill("upload-redundancy", redundancyOptions(peers));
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
  element("upload-name").value = topNames(entries).length === 1 ? topNames(entries)[0] : "";
  element("upload-options").disabled = false;
  element(dataset ? "upload-folder" : "upload-name").focus();
  await showPlan(0);
}

function forgetPlan() {
  plan = null;
  revision += 1;
  element("upload-start").disabled = false;
  element("upload-replace").hidden = true;
  fill("upload-effect");
  fill("upload-status");
}

async function showPlan(delay) {
  forgetPlan();
  const wanted = revision;
  await new Promise((resolve) => { setTimeout(resolve, delay); });
  if (revision !== wanted) return;
  const found = await findPlan();
  if (revision === wanted) adoptPlan(found);
}

const place = () =>
  ({ name: element("upload-name").value.trim(), folder: fromFieldText(element("upload-folder").value, openedFolder), ...opened });

const findPlan = () => planAddition(entries, place()).catch((error) => ({ error }));

function adoptPlan(found) {
  plan = found;
  element("upload-part").hidden = place().name === "";
  fill("upload-status", plan.error && failure(plan.error));
  fill("upload-effect", plan.effect, plan.warning && [" ", make("strong", { class: "alarm" }, plan.warning)]);
  element("upload-redundancy").options[0].text = defaultText(plan.dataset);
  element("upload-start").disabled = !plan.query;
  element("upload-replace").hidden = !plan.dataset?.latest;
}

const statement = ({ dataset, effect, warning }) => JSON.stringify([dataset?.id, effect, warning]);

/** The form may have been open for hours. A warning or a change that the user has not seen yet needs another click. */
async function submit() {
  const seen = plan;
  revision += 1;
  const wanted = revision;
  const current = await findPlan();
  if (revision !== wanted || controller || element("upload").hidden) return;
  adoptPlan(current);
  if (!current.query) return;
  if (seen ? statement(seen) === statement(current) : !current.warning) start(current);
  else if (seen) fill("upload-status", failure(new Error("The dataset has changed. Read the text above, and click Add again.")));
}

function confirmReplacement() {
  const replacing = replacement(entries, plan.dataset);
  confirmAction({
    title: `Replace all files of ${replacing.query.name}`, text: replacing.effect, button: "Replace", isRisky: true,
    // The form shows the progress.
    perform: () => void start(replacing),
  });
}

function options(query) {
  const redundancy = element("upload-advanced").open ? element("upload-redundancy").value : "";
  return {
    message: query.target || query["if-version"] ? element("upload-message").value.trim() : null,
    ...Object.fromEntries(new URLSearchParams(redundancy)),
  };
}

async function start({ query, dataset: existing }) {
  const origin = location.hash;
  controller = new AbortController();
  element("upload-options").disabled = true;
  Object.assign(element("upload-progress"), { hidden: false, value: 0 });
  fill("upload-status", "Starting…");
  try {
    const destination = { query: { ...query, ...options(query) }, dataset: existing };
    const { root, dataset, warning } = await upload(entries, destination, controller.signal, showProgress.bind(null, performance.now()));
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
    element("upload-progress").hidden = true;
    // The dataset may have changed since the form was filled in.
    await showPlan(0);
    fill("upload-status", failure(new Error(`The upload did not complete: ${reason(error)}`)),
      ["no-space", "quota-exceeded"].includes(error.code)
        && note("You can abort idle uploads under ", link(address({ page: "activity" }), "Activity"), "."),
      error.code === "uncommitted-objects" && existing
        && note("Commit the draft s3 under ", link(address({ ...datasetFields(existing), tab: "drafts" }), "Drafts"), ", and try again."));
    element("upload-options").disabled = false;
  }
  controller = null;
}

/** The daemon's message about a false condition names parameters that the user has not chosen. */
const reason = (error) => (error.isFalseCondition
  ? "the dataset has changed meanwhile, so nothing was stored. Read the text above before you try again."
  : error.message);

function showProgress(startTime, sent, total, error) {
  element("upload-progress").value = sent / total;
  const rate = sent / (performance.now() - startTime) * 1000;
  if (error) fill("upload-status", `Retrying: ${error.message}`);
  else if (sent === total) fill("upload-status", "Committing…");
  else fill("upload-status", `${bytes(sent)} of ${bytes(total)} sent, ${bytes(rate)}/s`);
}

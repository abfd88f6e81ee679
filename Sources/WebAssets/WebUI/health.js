// The header's summary, and the health report: causes, the state of the data and of uploads, and the next step.
import { get } from "./api.js";
import { element, joined, link, make, render, withCode } from "./dom.js";
import { counted, number, short } from "./format.js";
import { use } from "./resources.js";
import { peerNoun } from "./servers.js";
import { address } from "./view.js";

/** Further subjects of an alert are counted. */
const SUBJECT_LIMIT = 3;

/** The report also works without quorum, when it may be all that explains a failure. */
export const useHealth = () => use("health", (signal) => get("/health/report", {}, { signal }));

/** The report needs a token, and one that is not restricted to datasets. */
const isRefused = ({ error }) => error?.status === 401 || error?.status === 403;

export function showHealth(resource, peers) {
  const error = !isRefused(resource) && resource.error;
  const report = error ? null : resource.value;
  const health = report?.health ?? "unknown";
  Object.assign(element("health"), { className: `badge ${health}`, hidden: isRefused(resource) });
  render("health", health, () => health);
  render("issues", [report?.summary, report?.issues, report?.notes, error?.message, peers.map((peer) => peer.name)], () => {
    if (error) return make("div", { class: "alert unavailable" }, `Cannot load the health report: ${error.message}`);
    const notes = report?.notes ?? [];
    return [
      report?.summary.causes.map((cause, index) => alert(cause, report, peers, index === 0)),
      notes.length > 0 && make("details", { "data-key": "notes" },
        make("summary", { class: "note", "data-key": "show notes" }, counted(notes.length, "note")), notes.map(riskNote)),
    ];
  });
}

const sentence = (text) => text.replace(/^./, (first) => first.toUpperCase());

/** The first alert also has the state of the data and of uploads. Nothing in an alert is collapsed. */
function alert(cause, { issues: all, summary }, peers, isFirst) {
  const issues = cause.issues.map((position) => all[position]);
  const roots = [...new Map(issues.flatMap((issue) => issue.roots).map((root) => [root.cid, root])).values()];
  const drafts = [...new Set(issues.flatMap((issue) => issue.drafts ?? []))].filter((label) => !label.startsWith("."));
  const peerLinks = peers.filter((peer) => issues.some((issue) => issue.peers.includes(peer.id)))
    .map((peer) => link(address({ page: "peers", peer: peer.id }), peer.name));
  const subjects = [
    firstOf(peerLinks, { page: "peers" }),
    firstOf(rootLinks(roots), { page: "pins" }, roots.length >= 100),
    firstOf(drafts.map(draftLink), { page: "datasets" }, drafts.length >= 100),
  ].filter((links) => links.length > 0);
  const row = (name, ...content) => make("div", {}, make("dt", { class: "note" }, name), make("dd", {}, content));
  const finding = (name, { message, critical }) => row(name, make(critical ? "strong" : "span", { class: critical && "alarm" }, sentence(message)));
  const isCritical = isFirst && (summary.data.critical || summary.uploads.critical);
  return make("div", { class: `alert ${isCritical ? "unavailable" : cause.severity}` },
    make("strong", { class: "cause" }, sentence(cause.message)),
    cause.effects.length > 0 && make("ul", {}, cause.effects.map((effect) => make("li", {}, sentence(effect)))),
    make("dl", {},
      isFirst && [finding("Data", summary.data), finding("Uploads", summary.uploads)],
      row("Next", withCode(sentence(cause.advice)), cause.command && make("code", { class: "command" }, cause.command)),
      subjects.length > 0 && row("Details", joined(subjects))));
}

/** @param isPartial The report lists only some of the subjects, so their number is unknown. */
function firstOf(links, rest, isPartial = false) {
  const shown = joined(links.slice(0, SUBJECT_LIMIT));
  if (links.length <= SUBJECT_LIMIT && !isPartial) return shown;
  return [shown, " and ", link(address(rest), isPartial ? "more" : `${number(links.length - SUBJECT_LIMIT)} more`)];
}

/** One link for all versions with the same name. */
function rootLinks(roots) {
  return [...Map.groupBy(roots, (root) => root.name || root.cid).values()].map(([{ name, cid }, ...others]) =>
    (others.length > 0
      ? link(address({ page: "pins", find: name }), `${name} (${counted(others.length + 1, "version")})`)
      : link(address({ root: cid, tab: "placement" }), name || short(cid))));
}

/** @param label "DRAFT of DATASET"; the name of a draft has no spaces. */
const draftLink = (label) =>
  link(address({ dataset: label.slice(label.indexOf(" of ") + 4), tab: "drafts" }), `draft ${label}`);

const riskNote = (text) => make("div", { class: "alert note" }, withCode(text),
  text.includes("with one replica") && [". ", link(address({ page: "pins", sort: "redundancy" }), "List pins by redundancy")]);

export function showSummary({ peers, totals: { roots, shards } }, health) {
  const down = peers.filter((peer) => peer.storage.state === "down").length;
  const failedDisks = peers.reduce((sum, peer) => sum + (peer.storage.failed_disks ?? 0), 0);
  const sizes = [
    counted(peers.length, peerNoun(peers)),
    health.value && counted(roots.healthy + roots.degraded + roots.unavailable, "pin"),
    health.value && counted(shards.total, "shard"),
  ].filter(Boolean).join(", ");
  const faults = [
    health.value && roots.unavailable && `${counted(roots.unavailable, "pin")} unavailable`,
    health.value && roots.degraded && `${counted(roots.degraded, "pin")} degraded`,
    down && `${counted(down, peerNoun(peers))} down`,
    failedDisks && counted(failedDisks, "failed disk"),
  ].filter(Boolean).join(", ");
  render("summary", [sizes, faults], () => [sizes, faults && [": ", make("strong", { class: "alarm" }, faults)]]);
}

// The header's summary and the health report.
import { element, make, render } from "./dom.js";
import { counted } from "./format.js";

/** Renders the `commands` in a text as code. */
const withCode = (text) => text.split("`").map((part, index) => (index % 2 ? make("code", {}, part) : part));

/** @param report Null if it could not be loaded; `error` is then the reason. */
export function showHealth(report, error) {
  const health = report?.health ?? "unknown";
  element("health").className = `badge ${health}`;
  render("health", health, () => health);
  render("issues", [report?.issues, report?.notes, error?.message], () => [
    report?.issues.map((issue) => make("li", { class: issue.severity },
      make("strong", {}, `${issue.severity}: `), issue.message,
      make("div", { class: "note" }, withCode(issue.remedy)))),
    report?.notes.map((text) => make("li", { class: "note" }, withCode(text))),
    error && make("li", { class: "unavailable" }, `Cannot load the health report: ${error.message}`),
  ]);
}

export function showSummary({ peers, distinct_shards: distinctShards, totals: { roots } }) {
  const down = peers.filter((peer) => peer.storage.state === "down").length;
  const sizes = [
    counted(peers.length, "peer"),
    counted(roots.healthy + roots.degraded + roots.unavailable, "dataset"),
    counted(distinctShards, "shard"),
  ].join(", ");
  const faults = [
    roots.unavailable && `${counted(roots.unavailable, "dataset")} unavailable`,
    roots.degraded && `${counted(roots.degraded, "dataset")} degraded`,
    down && `${counted(down, "peer")} down`,
  ].filter(Boolean).join(", ");
  render("summary", [sizes, faults], () => [sizes, faults && [": ", make("strong", { class: "alarm" }, faults)]]);
}

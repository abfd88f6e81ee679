// The policy of a dataset: what new versions inherit, and which versions are kept.
import { cell, facts, make, note, render, table } from "./dom.js";
import { bytes, counted, number, peerName, redundancy } from "./format.js";
import { peerKeys } from "./servers.js";

const DEFAULT = "the daemon's default";

export function showPolicy({ entry: { policy, latest } }, peers) {
  const metadata = Object.entries(policy.metadata);
  render("policy", [policy, latest?.cid_options, peerKeys(peers)], () => [
    facts({
      "Redundancy": policy.redundancy ? redundancy(policy.redundancy) + (policy.automatic ? " (automatic)" : "") : DEFAULT,
      "Servers": policy.allocations.map((id) => peerName(peers, id)).join(", ") || "any",
      "Shard size": policy.shard_size == null ? DEFAULT : policy.shard_size === 0 ? "a single shard" : bytes(policy.shard_size),
      "Compression": policy.compress == null ? DEFAULT : policy.compress ? "on" : "off",
      "Retention": retention(policy.retention),
      "Undo window of a prune": policy.keep_for_seconds && duration(policy.keep_for_seconds),
      "Lock on new versions": policy.lock_for_seconds ? duration(policy.lock_for_seconds) : "off",
      "Automatic commit": policy.auto_commit_seconds ? `after ${duration(policy.auto_commit_seconds)} without a write` : "off",
      "CID options": latest?.cid_options && make("code", {}, latest.cid_options),
    }),
    metadata.length > 0 && table(["Metadata", "Value"], metadata.map(([key, value]) =>
      make("tr", {}, cell(key), make("td", { class: "path" }, value)))),
    note("Change the policy with ", make("code", {}, "ingest-cli dataset set"), "."),
  ]);
}

function retention(rules) {
  if (!rules) return "keep all versions";
  const kept = ["last", "hourly", "daily", "weekly", "monthly"].filter((rule) => rules[`keep_${rule}`] > 0)
    .map((rule) => (rule === "last" ? `the last ${number(rules.keep_last)}` : `${number(rules[`keep_${rule}`])} ${rule}`));
  if (rules.keep_within_seconds) kept.push(`the last ${duration(rules.keep_within_seconds)}`);
  return `keep ${kept.join(", ")} and all tagged versions`;
}

function duration(seconds) {
  const [unit, length] = [["day", 86400], ["hour", 3600], ["minute", 60]].find(([, size]) => seconds % size === 0) ?? ["second", 1];
  return counted(seconds / length, unit);
}

// The redundancies that an upload can have instead of the dataset's.
import { make } from "../dom.js";
import { counted, redundancy } from "../format.js";

const ERASURE_CODES = [[2, 1], [3, 2], [4, 2], [6, 3], [8, 4]];

const option = (value, text) => make("option", { value }, text);

/** Each value is a query string. The first is empty, and leaves the choice to the daemon. */
export function redundancyOptions(peers) {
  const diskCount = peers.reduce((sum, peer) => sum + (peer.storage.disks ?? 1), 0);
  return [
    option("", defaultText(null)),
    [1, 2, 3].filter((count) => count <= diskCount).map((count) =>
      option(`replication-min=${count}&replication-max=${count}`, counted(count, "replica") + (count === 1 ? " (survives no failure)" : ""))),
    ERASURE_CODES.filter(([data, parity]) => data + parity <= diskCount)
      .map(([data, parity]) => option(`erasure=${data}%2B${parity}`, `Erasure ${data}+${parity}`)),
    option("replication=auto", "Automatic (choose again)"),
  ];
}

/** @param dataset The catalog entry, unless the upload creates it. */
export const defaultText = (dataset) =>
  (dataset?.policy.redundancy ? `As the dataset (${redundancy(dataset.policy.redundancy)})` : "Cluster default");

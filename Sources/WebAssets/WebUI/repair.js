// The progress of repair and drains in the whole cluster.
import { element, facts, joined, link, make, note, render } from "./dom.js";
import { bytes, counted, number, roughDuration } from "./format.js";
import { useHealth } from "./health.js";
import { address, view } from "./view.js";

/** The disks with the most files to rewrite are named. */
const DISK_LIMIT = 5;

/** @param id An element in a card of its own. The card is hidden if the token may not read the health report. */
export function showRepair(id, peers, isShownWhenIdle) {
  const { shards, repair, restricted } = (!view.at && useHealth().value) || {};
  const isIdle = !repair && !shards?.under_replicated && !shards?.unavailable && !shards?.misplaced;
  element(id).parentElement.hidden = !shards || (isIdle && !isShownWhenIdle);
  if (!shards) return;
  const disks = peers.flatMap((peer) => peer.disks).filter((disk) => disk.repair_files > 0)
    .sort((a, b) => b.repair_files - a.repair_files);
  render(id, [shards, repair, disks], () => (isIdle ? note(restricted ? "None of your datasets needs repair." : "Nothing needs repair.") : progress(shards, repair, disks, restricted)));
}

/** @param isRestricted The report has only the shards of the token's datasets, and not the rate. */
function progress({ total, unavailable, under_replicated: degraded, misplaced }, repair, disks, isRestricted) {
  const complete = total - unavailable - degraded;
  return [
    // A drain leaves every shard complete, and a full bar would suggest that it has finished.
    complete < total && make("progress", { max: total, value: complete, "aria-label": "Shards with full redundancy" }),
    facts({
      "Shards with full redundancy": `${number(complete)} of ${number(total)}`,
      "Under-replicated": degraded && number(degraded),
      "Misplaced": misplaced && number(misplaced),
      "Unavailable": unavailable && make("strong", { class: "alarm" }, number(unavailable)),
      "Left to write": repair && `${bytes(repair.bytes)} in ${counted(repair.files, "file")}`,
      "Rate": repair?.bytes_per_second && `${bytes(repair.bytes_per_second)}/s`,
      "Time left": repair?.remaining_seconds != null && `about ${roughDuration(Math.max(1, repair.remaining_seconds))}`,
    }),
    disks.length > 0 && note("Files to rewrite: ", joined(disks.slice(0, DISK_LIMIT).map((disk) =>
      [link(address({ page: "peers", peer: disk.peer }), disk.name, { "data-key": disk.id }), ` (${number(disk.repair_files)})`])),
    disks.length > DISK_LIMIT && `, and ${counted(disks.length - DISK_LIMIT, "more disk")}`),
    !isRestricted && !repair?.bytes_per_second && note("Repair has written nothing recently. It waits for the grace period after a failure, "
      + "and needs enough disks with free space. The alerts say what to do."),
  ];
}

// The first page's capacity of the store, and the space that each owner uses.
import { list } from "./api.js";
import { usageBar } from "./cards.js";
import { columnTable } from "./columns.js";
import { element, facts, make, note, render } from "./dom.js";
import { bytes, counted } from "./format.js";
import { useHealth } from "./health.js";
import { use } from "./resources.js";
import { space, usableSpace } from "./servers.js";

/** The largest owners are listed. */
const OWNER_LIMIT = 10;

const COLUMNS = {
  owner: { title: "Owner", content: (row) => row.name ?? row.owner },
  used: { title: "Used", help: "Versions, pins, drafts and open uploads", isNumber: true, content: (row) => bytes(row.used_bytes) },
  removed: { title: "Removed", help: "Data that can still be restored", isNumber: true, content: (row) => bytes(row.removed_bytes) },
  quota: { title: "Quota", isNumber: true, content: (row) => (row.quota_bytes == null ? "–" : bytes(row.quota_bytes)) },
};

function whatFits({ message, limited_by: limits, limited_by_quota: isQuota, bytes_after_rebalance: rebalanced }, isAutomatic) {
  const names = limits.slice(0, 4).join(", ") + (limits.length > 4 ? ` and ${limits.length - 4} more` : "");
  return make("p", {}, make("strong", {}, message), isQuota && " Your quota limits this.", names && ` The space on ${names} limits this.`,
    rebalanced && ` After a rebalance, ${bytes(rebalanced)} would fit.`, isAutomatic && " The redundancy is automatic.");
}

export function showUsage(peers) {
  const sum = (value) => peers.reduce((total, peer) => total + value(peer), 0);
  const storage = Object.fromEntries(["capacity_bytes", "used_bytes", "reserved_bytes"]
    .map((name) => [name, sum((peer) => peer.storage[name])]));
  const { capacity, used, share, free: allFree } = space(storage);
  const free = sum(usableSpace);
  const { value: report, error } = useHealth();
  // Raw space can be free although nothing fits, and only an operator can act on it.
  const showsRaw = Boolean(report) && !report.restricted;
  render("capacity", [storage, free, report?.capacity, report?.automatic_redundancy, showsRaw, Boolean(error)], () => [
    report?.capacity ? whatFits(report.capacity, Boolean(report.automatic_redundancy)) : error && note("What fits is unknown, because the health report is not available."),
    showsRaw && [
      usageBar(storage),
      facts({
        "Raw size": bytes(capacity), "Raw used": `${bytes(used)} (${Math.floor(share * 100)}%)`,
        [free < allFree ? "Raw free on disks that are up" : "Raw free"]: bytes(free),
      }),
    ],
  ]);
  const owners = use("usage", () => list("/usage")).value ?? [];
  element("owners").hidden = owners.length === 0;
  render("owners", owners, () => [
    columnTable(COLUMNS, owners.slice(0, OWNER_LIMIT)),
    note(owners.length > OWNER_LIMIT && `${counted(owners.length - OWNER_LIMIT, "smaller owner")} not shown. `,
      "These sizes exclude replicas and parity."),
  ]);
}

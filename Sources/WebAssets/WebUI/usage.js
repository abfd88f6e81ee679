// The first page's capacity of the store, and the space that each owner uses.
import { list } from "./api.js";
import { usageBar } from "./cards.js";
import { columnTable } from "./columns.js";
import { element, facts, note, render } from "./dom.js";
import { bytes, counted } from "./format.js";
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

export function showUsage(peers) {
  const sum = (value) => peers.reduce((total, peer) => total + value(peer), 0);
  const storage = Object.fromEntries(["capacity_bytes", "used_bytes", "reserved_bytes"]
    .map((name) => [name, sum((peer) => peer.storage[name])]));
  const { capacity, used, share } = space(storage);
  const free = sum(usableSpace);
  render("capacity", [storage, free], () => [
    usageBar(storage),
    facts({ Capacity: bytes(capacity), Used: `${bytes(used)} (${Math.floor(share * 100)}%)`, Available: bytes(free) }),
  ]);
  // A token that is restricted to datasets may not list them.
  const owners = use("usage", () => list("/usage")).value ?? [];
  element("owners").hidden = owners.length === 0;
  render("owners", owners, () => [
    columnTable(COLUMNS, owners.slice(0, OWNER_LIMIT)),
    note(owners.length > OWNER_LIMIT && `${counted(owners.length - OWNER_LIMIT, "smaller owner")} not shown. `,
      "These sizes exclude replicas and parity."),
  ]);
}

// The side panel that explains a shard's placement.
import { get } from "./api.js";
import { cell, element, failure, fill, make, note, table } from "./dom.js";
import { bytes, compareText, date, holder, holderName, peerName, tolerance } from "./format.js";
import { setView, view } from "./view.js";

let shown = "";

export async function showWhy(peers) {
  const cid = view.shard;
  element("why").hidden = !cid;
  if (cid === shown) return;
  // The focus moves into the panel, and back to the shard when it closes.
  (cid ? element("close") : element("shards").querySelector(`[data-key="${CSS.escape(shown)}"]`))?.focus({ preventScroll: true });
  shown = cid;
  if (!cid) return;
  const heading = make("p", {}, make("code", {}, cid));
  fill("why-title", "Shard placement");
  fill("answer", heading, note("Loading…"));
  const content = await get(`/shards/${encodeURIComponent(cid)}/why`).then((why) => explanation(why, peers), failure);
  if (cid === shown) fill("answer", heading, content);
}

function explanation(why, peers) {
  const verdicts = (why.disk_verdicts ?? why.verdicts).toSorted((a, b) => compareText(holderName(a), holderName(b)));
  return [
    why.misplaced && make("p", {}, make("strong", { class: "alarm" }, "This shard is misplaced.")),
    why.rule && make("p", {}, `The rule: ${why.rule}.`),
    make("h3", {}, why.erasure ? `Current fragments (erasure ${why.erasure})` : "Current replicas"),
    make("p", {}, why.holders.map(holder).join(", ") || "None"),
    why.tolerated_failures && note(`Survives ${tolerance(why.tolerated_failures)}.`),
    make("h3", {}, "Latest decision"),
    why.cause && make("p", {}, `Cause: ${why.cause.message}.`),
    note(`${date(why.decided_at)}, at log index ${why.log_index}, for ${bytes(why.needed_bytes)} per ${why.chosen_disks ? "disk" : "server"}`),
    why.history_error
      ? make("p", {}, `Chosen: ${why.chosen.map((id) => peerName(peers, id)).join(", ")}. `,
        `The reasons are not available: ${why.history_error}.`)
      : table([why.disk_verdicts ? "Disk" : "Server", "Verdict at that time"], verdicts.map((row) =>
        make("tr", {}, cell(holderName(row)), cell(row.verdict)))),
  ];
}

element("close").addEventListener("click", () => setView({ shard: "" }));
addEventListener("keydown", (event) => {
  if (event.key === "Escape" && view.shard) setView({ shard: "" });
});

// Puts the page together: asks the service every now and then, and shows what it says.
import { TokenNeeded, get, list, useToken } from "./api.js";
import { ShardMap, STATES } from "./map.js";
import { FINE, LOST, SHORT, SURPLUS, byZone, bytes, count, judge, number, short } from "./placement.js";

const INTERVAL = 2000;
/** Rows of the table; more are found by their name. */
const MOST_ROWS = 500;
/** Uploads whose own peers are asked each time. */
const MOST_ASKED = 16;

const element = (id) => document.getElementById(id);
const map = new ShardMap(element("map"), (root, at, isOpened) => select(root, at, isOpened));

let placement = null, peers = [], uploads = [], roots = [];
/** The latest health report; `null` while it is unknown. */
let health = null;
/** What can be linked to: all of it stands behind the # of the address. */
let view = readView();
/** Offsets of uploads at the last look, for their rates. */
let offsets = new Map();

// ---- the address

function readView() {
  const fields = new URLSearchParams(location.hash.slice(1));
  return {
    shard: fields.get("shard"), peer: fields.get("peer"), query: fields.get("find") ?? "",
    isTable: fields.has("table"), at: fields.get("at"), gone: new Set(fields.get("without")?.split(",") ?? []),
  };
}

function keepView() {
  const fields = new URLSearchParams();
  if (view.shard) fields.set("shard", view.shard);
  if (view.peer) fields.set("peer", view.peer);
  if (view.query) fields.set("find", view.query);
  if (view.isTable) fields.set("table", "");
  if (view.at) fields.set("at", view.at);
  if (view.gone.size) fields.set("without", [...view.gone].join(","));
  history.replaceState(null, "", `#${fields}`);
}

// ---- elements

/** An element with attributes, listeners (`onclick`) and children. */
function make(name, attributes = {}, ...children) {
  const made = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith("on")) made.addEventListener(key.slice(2), value);
    // As a property: a style in an attribute is what the page's own policy forbids.
    else if (key === "style") made.style.cssText = value;
    else if (value === true) made.setAttribute(key, "");
    else if (value !== false && value != null) made.setAttribute(key, value);
  }
  made.append(...children.filter((child) => child != null));
  return made;
}

/** Shows children in place of the former ones, and keeps the keyboard where it was. */
function fill(parent, ...children) {
  const focused = parent.contains(document.activeElement) ? document.activeElement.dataset.key : null;
  parent.replaceChildren(...children.filter((child) => child != null));
  if (focused) parent.querySelector(`[data-key="${CSS.escape(focused)}"]`)?.focus();
}

const cell = (...content) => make("td", {}, ...content);
const grid = (titles, rows) => make("table", {},
  make("thead", {}, make("tr", {}, ...titles.map((title) => make("th", { scope: "col" }, title)))),
  make("tbody", {}, ...rows));
const nameOf = (id) => peers.find((peer) => peer.id === id)?.peername || short(id);
const replicas = (copies) => copies.map((copy) => nameOf(copy.id) + (copy.state === "stored" ? "" : ` (${copy.state})`)).join(", ");

// ---- health

/** Polls separately from the placement, so that a slow probe does not delay the shard map. */
async function watchHealth() {
  try {
    const report = await get("/health/report");
    // Redrawing would clear the selection of a user who is copying a CID.
    if (JSON.stringify(report) !== JSON.stringify(health)) {
      const isChange = report.health !== health?.health;
      showHealth(report);
      // The map must not contradict the report until its next poll, which also shows any error.
      if (isChange) update().catch(() => {});
    }
  } catch (error) {
    showHealth(null, error.message);
  }
  setTimeout(watchHealth, INTERVAL);
}

function showHealth(report, failure) {
  health = report;
  element("health").textContent = element("health").className = report?.health ?? "unknown";
  fill(element("issues"),
    ...(report?.issues ?? []).map((issue) => make("li", {},
      make("strong", { class: issue.severity }, `${issue.severity}: `), issue.message,
      make("div", { class: "note" }, ...withCode(issue.remedy)))),
    ...(report?.notes ?? []).map((note) => make("li", { class: "note" }, ...withCode(note))),
    failure ? make("li", { class: "alarm" }, failure) : null);
  showPeers();
}

/** Renders the `commands` in a text as code. */
const withCode = (text) => text.split("`").map((part, index) => (index % 2 ? make("code", {}, part) : part));

// ---- peers

function showPeers() {
  fill(element("peers"), ...byZone(peers).map(([zone, members]) => make("div", { class: "zone" },
    make("h3", {}, zone || "No zone"), make("div", { class: "tanks" }, ...members.map(tank)))));
}

function tank(peer) {
  const { capacity_bytes: capacity, used_bytes: used, reserved_bytes: reserved, headroom_bytes: headroom = 0 } = peer.storage;
  const current = view.at ? null : health;
  const isUnreachable = current?.issues.some((issue) => issue.code === "peer_unreachable" && issue.peers.includes(peer.id));
  const state = isUnreachable ? "unreachable" : peer.storage.state;
  const free = Math.max(0, capacity - used - reserved);
  const all = capacity + headroom;
  const part = (name, value) => make("div", { class: name, style: `width: ${all ? Math.min(100, value / all * 100) : 0}%` });
  const figures = `${bytes(used)} used, ${bytes(reserved)} reserved, ${bytes(free)} free of ${bytes(capacity)}`
    + (headroom ? `, ${bytes(headroom)} headroom` : "");
  const isGone = state === "down" || isUnreachable || view.gone.has(peer.id);
  return make("div", { class: isGone ? "tank gone" : "tank", "data-peer": peer.id, title: `${peer.id}\n${figures}` },
    make("input", {
      type: "checkbox", "data-key": `gone ${peer.id}`, checked: view.gone.has(peer.id),
      "aria-label": `Preview the failure of ${nameOf(peer.id)}`, onchange: (event) => setGone(peer.id, event.target.checked) }),
    make("button", {
      type: "button", "data-key": `peer ${peer.id}`, "aria-pressed": String(view.peer === peer.id),
      onclick: () => setPeer(view.peer === peer.id ? null : peer.id) }, nameOf(peer.id)),
    make("div", { class: "level", role: "img", "aria-label": figures },
      part("used", used), part("reserved", reserved), headroom ? part("headroom", headroom) : null),
    state === "up" ? `${bytes(free)} free` : make("span", { class: "alarm" }, state),
    peer.id in (current?.voters ?? {}) ? " · voter" : null);
}

function setGone(id, isGone) {
  if (isGone) view.gone.add(id); else view.gone.delete(id);
  keepView();
  showPeers();
  showRoots();
}

function setPeer(id) {
  view.peer = id;
  keepView();
  showPeers();
  showRoots();
}

// ---- uploads

function showUploads() {
  const now = performance.now(), before = offsets;
  offsets = new Map();
  const rows = uploads.map((upload) => {
    const last = before.get(upload.id);
    // Of one that is a single request nothing is acknowledged before the end.
    const offset = upload.offset ?? upload.received;
    if (offset != null) offsets.set(upload.id, { offset, now });
    const rate = last && offset != null ? (offset - last.offset) / (now - last.now) * 1000 : null;
    return make("tr", {},
      cell(upload.name || short(upload.id)), cell(nameOf(upload.coordinator)),
      cell(offset == null ? "unknown" : bytes(offset), upload.length == null ? null : ` of ${bytes(upload.length)}`,
        upload.offset == null && offset != null ? " received" : null),
      cell(offset != null && upload.length
        ? make("progress", { max: upload.length, value: offset, "aria-label": "acknowledged" }) : null),
      cell(rate == null ? "" : `${bytes(rate)}/s`), cell(String(upload.shards_sealed)), cell(bytes(upload.reserved_bytes)));
  });
  fill(element("uploads"), rows.length === 0
    ? make("p", { class: "note" }, "No uploads, moves or repairs in progress.")
    : grid(["Name", "Coordinator", "Acknowledged", "", "Rate", "Shards", "Reserved"], rows));
}

// ---- roots and shards

function showRoots() {
  if (!placement) return;
  const all = judge(placement.roots, peers.length, view.gone);
  const words = view.query.toLowerCase().split(/\s+/).filter(Boolean);
  const has = (root, word) => root.name.toLowerCase().includes(word) || root.root.toLowerCase().includes(word)
    || root.shards.some((shard) => shard.cid.includes(word));
  roots = words.length ? all.filter((root) => words.every((word) => has(root, word))) : all;
  map.peer = view.peer;
  element("map").hidden = element("map-help").hidden = view.isTable;
  element("table").hidden = !view.isTable;
  if (view.isTable) showTable(); else map.show(roots);
  if (view.shard) map.select(view.shard);
  showCounts(all);
}

function showCounts(all) {
  const now = count(judge(placement.roots, peers.length, new Set()));
  const down = peers.filter((peer) => peer.storage?.state === "down").length;
  const faults = [
    now.lostShards && `${number(now.lostShards, "shard")} unavailable`,
    now.shortShards && `${number(now.shortShards, "shard")} under-replicated`,
    down && `${number(down, "peer")} down`].filter(Boolean);
  const summary = `${number(peers.length, "peer")}, ${number(all.length, "root")}, ${number(now.shards, "shard")}`
    + (placement.omitted_roots ? `, ${number(placement.omitted_roots, "root")} not shown` : "");
  element("summary").textContent = faults.length ? `${summary}: ${faults.join(", ")}` : summary;
  element("summary").classList.toggle("alarm", faults.length > 0);
  element("loss").hidden = view.gone.size === 0;
  if (view.gone.size === 0) return;
  const left = count(all);
  element("loss").textContent = `Without ${[...view.gone].map(nameOf).join(", ")}: ${number(left.readable, "root")} readable, `
    + `${left.short} of them under-replicated, ${number(left.lost, "root")} unavailable.`;
}

function showTable() {
  const shown = [];
  for (const root of roots) {
    root.shards.forEach((shard, at) => {
      const isThere = !view.peer || shard.peers.some((copy) => copy.id === view.peer);
      if (shown.length < MOST_ROWS && isThere) shown.push([root, shard, at]);
    });
  }
  const total = roots.reduce((sum, root) => sum + root.shards.length, 0);
  fill(element("table"),
    grid(["Root", "Shard", "State", "Size", "Replicas"], shown.map(([root, shard, at]) => make("tr", {},
      cell(root.name || short(root.root)),
      cell(make("button", {
        type: "button", "data-key": shard.cid, title: shard.cid,
        onclick: () => select(root, at, true) }, `${at} ${short(shard.cid)}`)),
      cell(STATES[root.states[at]].words), cell(bytes(shard.file_bytes)),
      cell(replicas(shard.peers))))),
    total > shown.length ? make("p", { class: "note" }, `Showing ${shown.length} of ${total} shards. Search by name or CID to find others.`) : null);
}

function select(root, at, isOpened) {
  const shard = root.shards[at];
  view.shard = shard.cid;
  keepView();
  element("selected").textContent = `${root.name || short(root.root)}, shard ${at}: ${STATES[root.states[at]].words}, `
    + `${bytes(shard.file_bytes)} on ${shard.peers.map((copy) => nameOf(copy.id)).join(", ") || "no peer"}`;
  if (isOpened) explain(root, shard);
}

async function explain(root, shard) {
  element("why-title").textContent = `Shard ${shard.number} of ${root.name || short(root.root)}`;
  element("why").hidden = false;
  const facts = make("p", {}, make("code", {}, shard.cid), make("br"),
    `${bytes(shard.file_bytes)}, ${number(shard.blocks, "block")}, root `, make("code", {}, root.root));
  fill(element("answer"), facts, make("p", { class: "quiet" }, "Loading…"));
  try {
    const why = await get(`/shards/${shard.cid}/why`);
    if (!facts.isConnected) return; // Another shard was opened meanwhile.
    fill(element("answer"), facts,
      make("p", {}, `Last placed at log index ${why.log_index}, ${new Date(why.decided_at).toLocaleString()}, for ${bytes(why.needed_bytes)}:`),
      why.history_error
        ? make("p", {}, `Chosen: ${why.chosen.map(nameOf).join(", ")}. The reasons are not available: ${why.history_error}.`)
        : grid(["Peer", "Verdict at that time"], why.verdicts.map((verdict) => make("tr", {},
          cell(verdict.name || short(verdict.id)), cell(verdict.verdict)))),
      make("p", {}, `Current replicas: ${replicas(why.holders) || "none"}.`));
  } catch (error) {
    fill(element("answer"), facts, make("p", { class: "alarm" }, error.message));
  }
}

function closeWhy() {
  element("why").hidden = true;
  map.draw();
}

// ---- what happens

function showLegend() {
  element("legend").replaceChildren(...[FINE, SHORT, LOST, SURPLUS].map((state) => {
    const sample = make("canvas", { width: 14, height: 14, "aria-hidden": "true" });
    const context = sample.getContext("2d"), path = new Path2D();
    STATES[state].draw(path, 0, 0);
    context.fillStyle = getComputedStyle(document.documentElement).getPropertyValue(STATES[state].colour);
    context.fill(path);
    return make("li", {}, sample, STATES[state].words);
  }));
}

async function look() {
  const begin = performance.now();
  try {
    await update();
    element("login").hidden = true;
  } catch (error) {
    if (error instanceof TokenNeeded) element("login").hidden = false;
    element("summary").textContent = error instanceof TokenNeeded ? error.message : `Request failed: ${error.message}`;
    element("summary").classList.add("alarm");
  }
  // What takes long is asked for less often.
  setTimeout(look, Math.max(INTERVAL, 10 * (performance.now() - begin)));
}

async function update() {
  const at = view.at, former = placement;
  // What has been does not change.
  const isKnown = at && former?.at === at;
  const [found, open] = await Promise.all([
    isKnown ? former : get(at ? `/placement?at=${encodeURIComponent(at)}` : "/placement"), list("/uploads")]);
  // How far an upload is, its own peer is asked.
  await Promise.all(open.filter((upload) => (upload.offset ?? upload.received) == null).slice(0, MOST_ASKED).map(async (upload) => {
    Object.assign(upload, await get(`/uploads/${upload.id}`).catch(() => null));
  }));
  // Another time was asked for meanwhile.
  if (at !== view.at) return;
  [placement, uploads] = [found, open];
  placement.at = at;
  showUploads();
  showTime();
  // Thousands of shards need not be looked at again when nothing has changed.
  if (placement === former) return;
  peers = placement.peers;
  showPeers();
  showRoots();
  performance.mark("shown");
}

/** The past is a place in the log; its end is now. */
function showTime() {
  const slider = element("at");
  slider.min = placement.first_index;
  slider.max = view.at ? Math.max(slider.max, placement.index) : placement.index;
  slider.value = placement.index;
  element("time").textContent = view.at ? `${new Date(placement.time).toLocaleString()} (log index ${placement.index})` : "now";
}

async function setTime(index) {
  view.at = index === element("at").max ? null : index;
  keepView();
  element("time").textContent = "…";
  try {
    await update();
  } catch (error) {
    element("time").textContent = error.message;
  }
}

element("login").addEventListener("submit", (event) => {
  event.preventDefault();
  useToken(element("token").value.trim());
});
element("query").addEventListener("input", (event) => {
  view.query = event.target.value;
  keepView();
  showRoots();
});
element("as-table").addEventListener("change", (event) => {
  view.isTable = event.target.checked;
  keepView();
  showRoots();
});
element("at").addEventListener("change", (event) => setTime(event.target.value));
element("close").addEventListener("click", closeWhy);
addEventListener("keydown", (event) => { if (event.key === "Escape") closeWhy(); });
addEventListener("hashchange", () => {
  view = readView();
  placement = null;
  showView();
  update().catch(() => {});
});
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => { showLegend(); map.draw(); });

function showView() {
  element("query").value = view.query;
  element("as-table").checked = view.isTable;
}

showView();
showLegend();
look();
watchHealth();

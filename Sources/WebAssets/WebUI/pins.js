// The pins page: every pinned root, whether it is a plain pin or a version.
import { useInScenario } from "./cluster.js";
import { by, columnTable, pageLinks, pinColumns, sorted, sortOrder } from "./columns.js";
import { element, empty, link, make, note, renderLoaded } from "./dom.js";
import { compareText, counted, peerName, short } from "./format.js";
import { peerKeys } from "./servers.js";
import { address, changed, pinFields, scenario, setView, view } from "./view.js";

const PAGE_SIZE = 100;

function columnsFor(peers) {
  const { health, date, ...sizes } = pinColumns((pin) => pin);
  const target = (pin) => address({ ...pinFields(pin), ...scenario(), tab: (view.at || view.without.length > 0) ? "placement" : "" });
  return {
    name: {
      title: "Name",
      compare: (a, b) => Boolean(a.name) - Boolean(b.name) || compareText(a.name, b.name),
      content: (pin) => [
        link(target(pin), [pin.name || "(unnamed)", pin.version && `@${pin.version}`], { class: "name", "data-key": pin.root }),
        " ", make("code", { class: "note" }, short(pin.root)),
      ],
    },
    ...sizes,
    peers: {
      title: "Servers", help: "The share of the shards on each server", isOptional: true,
      compare: by((pin) => Object.keys(pin.shards_by_peer).length), content: (pin) => spread(pin, peers),
    },
    health, date,
  };
}

export function showPins(peers) {
  if (element("pin-query").value !== view.find) element("pin-query").value = view.find;
  const overview = useInScenario("pins", "/overview", { search: view.find.trim() });
  // The other fields change with every write.
  const value = overview.value && { pins: overview.value.datasets, truncated: overview.value.truncated };
  renderLoaded("pins", { ...overview, value }, ({ pins, truncated }) => {
    const columns = columnsFor(peers);
    const order = sortOrder(columns, "health");
    // Ties keep plain pins first, and the versions of a name together, newest first.
    const rows = sorted(pins.filter((pin) => !view.peer || view.peer in pin.shards_by_peer)
      .sort((a, b) => columns.name.compare(a, b) || columns.date.compare(b, a)), columns, order);
    const start = Number(view.after) || 0;
    return [
      view.peer && make("p", {}, `Only pins on ${peerName(peers, view.peer)}. `, link(changed({ peer: "", after: "" }), "Show all")),
      rows.length > 0
        ? columnTable(columns, rows.slice(start, start + PAGE_SIZE), { order })
        : empty(view.find || view.peer ? "No pin matches." : "No pins yet. Drop a folder here to add one."),
      pageLinks(start + PAGE_SIZE < rows.length ? start + PAGE_SIZE : null),
      truncated && note(`Only ${counted(pins.length, "pin")} are loaded and sorted, unhealthy ones first. Search to find the others.`),
    ];
  }, peerKeys(peers));
}

function spread({ shards_by_peer: counts }, peers) {
  const most = Math.max(1, ...Object.values(counts));
  const label = peers.filter((peer) => counts[peer.id])
    .map((peer) => `${peer.name}: ${counted(counts[peer.id], "shard")}`).join("\n");
  return make("div", { class: "spread", role: "img", title: label }, peers.map((peer) =>
    make("span", { class: peer.isGone && "gone", style: `height: ${(counts[peer.id] ?? 0) / most * 100}%` })));
}

element("pin-query").addEventListener("input", ({ target }) => setView({ find: target.value, after: "" }));

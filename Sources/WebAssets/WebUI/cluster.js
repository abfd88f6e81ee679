// The cluster's state, now or in the past, and the slider that selects it.
import { get } from "./api.js";
import { element, render } from "./dom.js";
import { date } from "./format.js";
import { use } from "./resources.js";
import { scenario, setView, view } from "./view.js";

/** The CID of an empty identity block. A search for it leaves only peers and totals in an overview. */
const NO_ROOT = "bafkqaaa";

let replay = Promise.resolve();

/** Uses a route that accepts the scenario. The value also has the `query` that produced it. */
export function useInScenario(name, path, fields) {
  const query = { ...scenario(), ...fields };
  const load = async (signal) => ({ ...await get(path, query, { signal }), query });
  // The daemon replays only one past state at a time.
  const loadInTurn = (signal) => (replay = Promise.allSettled([replay]).then(() => load(signal)));
  return use(name, view.at ? loadInTurn : load, { query, isLive: !view.at });
}

export const useCluster = () => useInScenario("cluster", "/overview", { search: NO_ROOT });

/** The slider selects a log index; its right end is the present. */
export function showTime(overview) {
  const slider = element("at");
  if (slider.matches(":active") || overview.query.at !== view.at) return;
  const isPast = Boolean(view.at);
  slider.min = overview.first_index;
  slider.max = isPast ? Math.max(slider.max, overview.index + 1) : overview.index;
  slider.value = overview.index;
  const text = isPast ? `${date(overview.time)} (log index ${overview.index})` : "now";
  render("time", text, () => text);
}

element("at").addEventListener("change", ({ target }) => setView({ at: target.value === target.max ? "" : target.value }));

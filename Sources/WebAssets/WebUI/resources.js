// Loads what the current view uses, and polls it for changes.

const POLL_INTERVAL = 2000;

const resources = new Map();
let draw;

/**
 * Returns `{value, error}` of a resource, and starts loading it if necessary. Both are undefined at first.
 *
 * @param name Identifies the resource. It is forgotten when a redraw no longer uses it.
 * @param load Receives an abort signal. A resource has one request at a time, so a slow one delays no other.
 * @param options.query If it changes, the resource is reloaded and keeps its value in the meantime.
 * @param options.isLive Whether to poll.
 */
export function use(name, load, { query, isLive = true } = {}) {
  if (!resources.has(name)) resources.set(name, { controller: new AbortController() });
  const resource = resources.get(name);
  const key = JSON.stringify(query ?? null);
  resource.isUsed = true;
  if (!resource.isLoading && (resource.key !== key || isDue(resource))) update(resource, key, load, isLive);
  return resource;
}

const isDue = (resource) => !resource.isLoading && !document.hidden && performance.now() >= resource.dueTime;

async function update(resource, key, load, isLive) {
  const start = performance.now();
  let repeats = isLive;
  Object.assign(resource, { key, isLoading: true });
  try {
    Object.assign(resource, { value: await load(resource.controller.signal), error: undefined });
  } catch (error) {
    const isRefusal = error.status < 500 && error.status !== 429;
    Object.assign(resource, { error, value: isRefusal ? undefined : resource.value });
    repeats = !isRefusal || (isLive && error.status === 404);
  }
  // Slow requests are repeated less often.
  const end = performance.now();
  resource.dueTime = repeats ? end + Math.min(5 * POLL_INTERVAL, POLL_INTERVAL + 3 * (end - start)) : Infinity;
  resource.isLoading = false;
  if (!resource.controller.signal.aborted) redraw();
}

export function redraw() {
  for (const resource of resources.values()) resource.isUsed = false;
  draw();
  for (const [name, resource] of resources) {
    if (resource.isUsed) continue;
    resource.controller.abort();
    resources.delete(name);
  }
}

/** Polls immediately, after a change that the user has made. */
export function reload() {
  for (const resource of resources.values()) {
    if (resource.dueTime < Infinity) resource.dueTime = 0;
  }
  redraw();
}

/** @param onChange Draws the current view, and calls `use` for everything that it needs. */
export function watchResources(onChange) {
  draw = onChange;
  setInterval(() => [...resources.values()].some(isDue) && redraw(), POLL_INTERVAL / 4);
  redraw();
}

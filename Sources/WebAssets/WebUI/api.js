// Requests to the daemon's public HTTP API.

/** The API's base URL, including any path prefix that a reverse proxy adds. */
const BASE = new URL("..", import.meta.url);
/** Several clusters can share one origin under different prefixes. */
const TOKEN_KEY = `token ${BASE.pathname}`;

/** An error response. */
export class APIError extends Error {
  constructor(status, body) {
    const problem = problemIn(body);
    super(problem?.message ?? `the server responded with status ${status}`);
    this.status = status;
    this.code = problem?.type?.replace("urn:ingestd:error:", "");
  }

  /** A token without the read scope gets 403, and the user must be able to enter another one. */
  get needsToken() {
    return this.status === 401 || (this.status === 403 && hasToken());
  }

  /** What the page showed is outdated, and the request has changed nothing. */
  get isFalseCondition() {
    return ["precondition-failed", "version-conflict"].includes(this.code);
  }
}

function problemIn(body) {
  try {
    return JSON.parse(body);
  } catch {
    return null; // A proxy's error page.
  }
}

export const hasToken = () => Boolean(sessionStorage.getItem(TOKEN_KEY));
export const useToken = (text) => sessionStorage.setItem(TOKEN_KEY, text);

export function authorization() {
  return hasToken() ? { Authorization: `Bearer ${sessionStorage.getItem(TOKEN_KEY)}` } : {};
}

/** The URL of an API path. Empty parameters are omitted. */
export function url(path, query = {}) {
  const result = new URL(`.${path}`, BASE);
  for (const [name, value] of Object.entries(query)) {
    if (String(value ?? "") !== "") result.searchParams.set(name, value);
  }
  return result;
}

export async function request(path, query, { headers, ...options } = {}) {
  const response = await fetch(url(path, query), {
    cache: "no-store", headers: { ...authorization(), ...headers }, ...options,
  });
  if (!response.ok) throw new APIError(response.status, await response.text());
  return response;
}

export const get = async (path, query, options) => (await request(path, query, options)).json();

/** One page of JSON lines, and the cursor of the next page if there is one. */
export async function getPage(path, query, options) {
  const response = await request(path, query, options);
  const items = (await response.text()).split("\n").filter(Boolean).map((line) => JSON.parse(line));
  return { items, next: response.headers.get("X-Next-After") };
}

export const catalogPath = (name, ...rest) => `/catalog/${[name, ...rest].map(encodeURIComponent).join("/")}`;

/** Reads up to `limit` JSON lines, then closes the stream. */
export async function list(path, query, limit = Infinity) {
  const reader = (await request(path, query)).body.pipeThrough(new TextDecoderStream()).getReader();
  const values = [];
  let partial = "";
  while (values.length < limit) {
    const { done, value } = await reader.read();
    if (done) return values;
    const lines = (partial + value).split("\n");
    partial = lines.pop();
    for (const line of lines.filter(Boolean)) values.push(JSON.parse(line));
  }
  await reader.cancel();
  return values.slice(0, limit);
}

// The service's own HTTP API, as any client uses it.

/** The service refuses: it asks for a token, or for another one. */
export class TokenNeeded extends Error {}

/** The API's base URL, including any path prefix that a reverse proxy adds. */
const BASE = new URL("..", import.meta.url);
/** Several clusters can share one origin under different prefixes. */
const TOKEN_KEY = `token ${BASE.pathname}`;

let token = sessionStorage.getItem(TOKEN_KEY);

export function useToken(text) {
  token = text;
  sessionStorage.setItem(TOKEN_KEY, text);
}

const known = new Map();
/** What is being asked for at this moment. */
const asked = new Map();

/** What is at a path; the same value again while the service says that nothing has changed. */
export function get(path) {
  // The service makes one earlier state at a time, and refuses whoever asks for it a second time meanwhile.
  if (!asked.has(path)) asked.set(path, ask(path).finally(() => asked.delete(path)));
  return asked.get(path);
}

async function ask(path) {
  const last = known.get(path);
  const headers = {};
  if (token) headers.Authorization = `Bearer ${token}`;
  if (last?.tag) headers["If-None-Match"] = last.tag;
  const response = await fetch(new URL(`.${path}`, BASE), { headers, cache: "no-store" });
  if (response.status === 304) return last.value;
  const text = await response.text();
  // A token without the read scope gets 403, and the user must be able to enter another one.
  if (response.status === 401 || (response.status === 403 && token)) throw new TokenNeeded((token && problem(text)) || "");
  if (!response.ok) throw new Error(problem(text) ?? `${path}: ${response.status}`);
  const value = parse(text);
  const tag = response.headers.get("ETag");
  if (tag) known.set(path, { tag, value });
  return value;
}

/** Lists are an object a line. */
export async function list(path) {
  const value = await get(path);
  return Array.isArray(value) ? value : [value];
}

function parse(text) {
  const lines = text.split("\n").filter(Boolean);
  return lines.length === 1 ? JSON.parse(lines[0]) : lines.map((line) => JSON.parse(line));
}

function problem(text) {
  try {
    return JSON.parse(text).message;
  } catch {
    return null;
  }
}

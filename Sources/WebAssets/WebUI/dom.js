// Builds elements. Strings always become text nodes, never markup.
import { view } from "./view.js";

export const element = (id) => document.getElementById(id);

const present = (children) => children.flat(Infinity).filter((child) => child != null && child !== false && child !== "");

/** An element with attributes, listeners (`onclick`) and children. Null and false are skipped. */
export function make(name, attributes = {}, ...children) {
  const made = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith("on")) made.addEventListener(key.slice(2), value);
    // The content security policy forbids style attributes, but not this property.
    else if (key === "style") made.style.cssText = value;
    else if (value === true) made.setAttribute(key, "");
    else if (value !== false && value != null) made.setAttribute(key, value);
  }
  made.append(...present(children));
  return made;
}

const rendered = new Map();

/** Replaces an element's children. Focus, scroll positions and open details stay with the same `data-key`. */
export function fill(id, ...children) {
  const parent = element(id);
  const find = (key) => parent.querySelector(`[data-key="${CSS.escape(key)}"]`);
  const focused = parent.contains(document.activeElement) && document.activeElement.dataset.key;
  const scrolled = [...parent.children].filter((child) => child.dataset.key)
    .map((child) => [child.dataset.key, child.scrollLeft, child.scrollTop]);
  const opened = [...parent.querySelectorAll("details[open][data-key]")].map((details) => details.dataset.key);
  rendered.delete(id);
  parent.replaceChildren(...present(children));
  for (const key of opened) find(key)?.setAttribute("open", "");
  for (const [key, left, top] of scrolled) find(key)?.scrollTo(left, top);
  if (focused) find(focused)?.focus({ preventScroll: true });
}

/** Fills an element unless its inputs and the view are unchanged, so that polling does not clear a text selection. */
export function render(id, inputs, build) {
  const key = JSON.stringify([inputs, view]);
  if (rendered.get(id) === key) return;
  fill(id, build());
  rendered.set(id, key);
}

export const cell = (...content) => make("td", {}, content);
export const numberCell = (text) => make("td", { class: "number" }, text);
export const numberHeader = (text) => make("th", { scope: "col", class: "number" }, text);
export const note = (...content) => make("p", { class: "note" }, content);
/** Renders the `commands` in a text as code. */
export const withCode = (text) => text.split("`").map((part, index) => (index % 2 ? make("code", {}, part) : part));
export const failure = (error) => make("p", { class: "alarm", role: "alert" }, error.message);
export const badge = (health) => make("span", { class: `badge ${health}` }, health);

export const tag = (text) => make("span", { class: "tag" }, text);
export const empty = (...content) => make("p", { class: "empty" }, content);

/** What to show for a resource: its error, and its content or a placeholder. */
export const loaded = ({ value, error }, build) => [error && failure(error), value ? build(value) : !error && note("Loading…")];

/** Fills an element with a resource. `inputs` is whatever else `build` depends on. */
export const renderLoaded = (id, resource, build, inputs) =>
  render(id, [resource.value, resource.error?.message, inputs], () => loaded(resource, build));

/** A button that looks like text. */
export const textButton = (key, text, attributes) =>
  make("button", { type: "button", class: "link", "data-key": key, ...attributes }, text);

export const link = (href, content, attributes) => make("a", { href, "data-key": href, ...attributes }, content);

/** Puts a separator between items. */
export const joined = (items, separator = ", ") => items.map((item, index) => [index > 0 && separator, item]);

/** A list of names and values. Those without a value are omitted. */
export const facts = (values) => make("dl", { class: "facts" }, Object.entries(values).filter(([, value]) => value)
  .map(([name, value]) => make("div", {}, make("dt", { class: "note" }, name), make("dd", {}, value))));

/** @param headers Titles or `th` elements. */
export const table = (headers, rows) => make("table", {},
  make("thead", {}, make("tr", {},
    headers.map((header) => (header instanceof Node ? header : make("th", { scope: "col" }, header))))),
  make("tbody", {}, rows));

// Builds elements. Strings always become text nodes, never markup.

export const element = (id) => document.getElementById(id);

const present = (children) => children.flat(Infinity).filter((child) => child != null && child !== false);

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

/** Replaces an element's children. Focus and scroll positions stay with the same `data-key`. */
export function fill(id, ...children) {
  const parent = element(id);
  const find = (key) => parent.querySelector(`[data-key="${CSS.escape(key)}"]`);
  const focused = parent.contains(document.activeElement) && document.activeElement.dataset.key;
  const scrolled = [...parent.children].filter((child) => child.dataset.key)
    .map((child) => [child.dataset.key, child.scrollLeft, child.scrollTop]);
  rendered.delete(id);
  parent.replaceChildren(...present(children));
  for (const [key, left, top] of scrolled) find(key)?.scrollTo(left, top);
  if (focused) find(focused)?.focus({ preventScroll: true });
}

/** Fills an element unless its inputs are unchanged, so that polling does not clear a text selection. */
export function render(id, inputs, build) {
  const key = JSON.stringify(inputs);
  if (rendered.get(id) === key) return;
  fill(id, build());
  rendered.set(id, key);
}

export const cell = (...content) => make("td", {}, content);
export const numberCell = (text) => make("td", { class: "number" }, text);
export const numberHeader = (text) => make("th", { scope: "col", class: "number" }, text);
export const note = (...content) => make("p", { class: "note" }, content);
export const failure = (error) => make("p", { class: "alarm", role: "alert" }, error.message);
export const badge = (health) => make("span", { class: `badge ${health}` }, health);

/** A button that looks like text. */
export const link = (key, text, attributes) =>
  make("button", { type: "button", class: "link", "data-key": key, ...attributes }, text);

/** @param headers Titles or `th` elements. */
export const table = (headers, rows) => make("table", {},
  make("thead", {}, make("tr", {},
    headers.map((header) => (header instanceof Node ? header : make("th", { scope: "col" }, header))))),
  make("tbody", {}, rows));

// Shards as cells, root by root, on a canvas: thousands of them at once, of which only those in view are drawn.
import { FINE, LOST, SHORT, SURPLUS, number, short } from "./placement.js";

const CELL = 14, GAP = 3, STEP = CELL + GAP, TITLE = 24, SPACE = 10;

/** How each state is drawn: by shape as well as by colour. */
export const STATES = {
  [FINE]: { colour: "--fine", words: "healthy", draw: square },
  [SURPLUS]: { colour: "--surplus", words: "over-replicated", draw: circle },
  [SHORT]: { colour: "--short", words: "under-replicated", draw: triangle },
  [LOST]: { colour: "--lost", words: "unavailable", draw: cross },
};

function square(path, x, y) { path.rect(x, y, CELL, CELL); }

function circle(path, x, y) {
  path.moveTo(x + CELL, y + CELL / 2);
  path.arc(x + CELL / 2, y + CELL / 2, CELL / 2, 0, 2 * Math.PI);
}

function triangle(path, x, y) {
  path.moveTo(x + CELL / 2, y);
  path.lineTo(x + CELL, y + CELL);
  path.lineTo(x, y + CELL);
  path.closePath();
}

function cross(path, x, y) {
  const arm = CELL / 3;
  path.rect(x + arm, y, arm, CELL);
  path.rect(x, y + arm, arm, arm);
  path.rect(x + 2 * arm, y + arm, arm, arm);
}

export class ShardMap {
  #frame; #canvas; #filler; #roots = []; #tops = []; #height = 0; #columns = 1; #selected = null; #isAsked = false;
  /** Cells of shards that a peer does not have are pale; `null` for none. */
  peer = null;

  /**
   * @param frame Scrolls; has the canvas and an element that is as high as all there is.
   * @param whenSelected Called with a root and the number of a shard, and whether it was opened.
   */
  constructor(frame, whenSelected) {
    this.#frame = frame;
    [this.#canvas, this.#filler] = frame.children;
    this.whenSelected = whenSelected;
    frame.addEventListener("scroll", () => this.draw());
    new ResizeObserver(() => this.#layOut()).observe(frame);
    this.#canvas.addEventListener("click", (event) => this.#click(event));
    this.#canvas.addEventListener("keydown", (event) => this.#press(event));
  }

  show(roots) {
    this.#roots = roots;
    this.#layOut();
  }

  /** Goes to a shard by its CID, as far as it is shown. */
  select(cid) {
    this.#selected = null;
    this.#roots.forEach((root, index) => {
      const at = root.shards.findIndex((shard) => shard.cid === cid);
      if (at >= 0 && !this.#selected) this.#selected = { index, at };
    });
    this.#reveal();
    this.draw();
    return this.#selected !== null;
  }

  #layOut() {
    this.#columns = Math.max(1, Math.floor((this.#frame.clientWidth + GAP) / STEP));
    let top = 0;
    this.#tops = this.#roots.map((root) => {
      const own = top;
      top += TITLE + Math.ceil(root.shards.length / this.#columns) * STEP + SPACE;
      return own;
    });
    this.#height = top;
    this.#frame.style.height = `${Math.min(top, window.innerHeight * 0.7)}px`;
    const [width, height] = [this.#frame.clientWidth, this.#frame.clientHeight];
    const scale = window.devicePixelRatio || 1;
    this.#canvas.width = width * scale;
    this.#canvas.height = height * scale;
    this.#canvas.style.width = `${width}px`;
    this.#canvas.style.height = `${height}px`;
    // The canvas stays in view and takes its own part of the height.
    this.#filler.style.height = `${Math.max(0, top - height)}px`;
    this.draw();
  }

  /** Draws once, however often it is asked for before the next frame. */
  draw() {
    if (this.#isAsked) return;
    this.#isAsked = true;
    requestAnimationFrame(() => {
      this.#isAsked = false;
      this.#paint();
    });
  }

  #paint() {
    const context = this.#canvas.getContext("2d");
    const scale = window.devicePixelRatio || 1;
    const [width, height] = [this.#canvas.width / scale, this.#canvas.height / scale];
    const style = getComputedStyle(this.#canvas);
    const top = this.#frame.scrollTop;
    context.setTransform(scale, 0, 0, scale, 0, -top * scale);
    context.clearRect(0, top, width, height);
    context.font = `13px ${style.fontFamily}`;
    context.textBaseline = "middle";
    const paths = Object.keys(STATES).map(() => [new Path2D(), new Path2D()]);
    context.fillStyle = style.color;
    for (let index = this.#rootAt(top); index < this.#roots.length && this.#tops[index] < top + height; index += 1) {
      this.#add(index, top, top + height, paths);
      context.fillText(this.#title(this.#roots[index]), 0, this.#tops[index] + TITLE / 2, width);
    }
    for (const [state, { colour }] of Object.entries(STATES)) {
      context.fillStyle = style.getPropertyValue(colour);
      context.fill(paths[state][0]);
      context.globalAlpha = 0.2;
      context.fill(paths[state][1]);
      context.globalAlpha = 1;
    }
    if (!this.#selected) return;
    const [x, y] = this.#place(this.#selected);
    context.strokeStyle = style.color;
    context.lineWidth = 2;
    context.strokeRect(x - 1, y - 1, CELL + 2, CELL + 2);
  }

  /** Adds the cells of a root that are in view to the path of their state; pale ones to its second. */
  #add(index, top, bottom, paths) {
    const root = this.#roots[index], begin = this.#tops[index] + TITLE;
    const first = Math.max(0, Math.floor((top - begin) / STEP)) * this.#columns;
    const last = Math.min(root.shards.length, Math.ceil((bottom - begin) / STEP) * this.#columns);
    for (let at = first; at < last; at += 1) {
      const isPale = this.peer !== null && !root.shards[at].peers.some((copy) => copy.id === this.peer);
      const [x, y] = this.#place({ index, at });
      STATES[root.states[at]].draw(paths[root.states[at]][isPale ? 1 : 0], x, y);
    }
  }

  #title(root) {
    return `${root.name || "(unnamed)"}  ${short(root.root)}  ${number(root.shards.length, "shard")}`;
  }

  #place({ index, at }) {
    return [at % this.#columns * STEP, this.#tops[index] + TITLE + Math.floor(at / this.#columns) * STEP];
  }

  /** The last root that begins at or above a height. */
  #rootAt(height) {
    let [low, high] = [0, this.#tops.length];
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if (this.#tops[middle] <= height) low = middle; else high = middle;
    }
    return low;
  }

  #click(event) {
    const [x, y] = [event.offsetX, event.offsetY + this.#frame.scrollTop];
    const index = this.#rootAt(y);
    const [column, row] = [Math.floor(x / STEP), Math.floor((y - (this.#tops[index] ?? 0) - TITLE) / STEP)];
    const at = row * this.#columns + column;
    if (row < 0 || column >= this.#columns || !(at < this.#roots[index]?.shards.length)) return;
    this.#choose({ index, at }, true);
  }

  #press(event) {
    const steps = {
      ArrowLeft: -1, ArrowRight: 1, ArrowUp: -this.#columns, ArrowDown: this.#columns };
    if (event.key === "Enter" && this.#selected) return this.#choose(this.#selected, true);
    if (!(event.key in steps) || this.#roots.length === 0) return;
    event.preventDefault();
    if (!this.#selected) return this.#choose({ index: 0, at: 0 }, false);
    let { index, at } = this.#selected;
    at += steps[event.key];
    // Over the end of a root to the next one, and back.
    if (at < 0 && index > 0) {
      index -= 1;
      at = this.#roots[index].shards.length - 1;
    } else if (at >= this.#roots[index].shards.length && index + 1 < this.#roots.length) {
      index += 1;
      at = 0;
    }
    at = Math.min(Math.max(at, 0), this.#roots[index].shards.length - 1);
    this.#choose({ index, at }, false);
  }

  #choose(selected, isOpened) {
    this.#selected = selected;
    this.#reveal();
    this.draw();
    this.whenSelected(this.#roots[selected.index], selected.at, isOpened);
  }

  #reveal() {
    if (!this.#selected) return;
    const [, y] = this.#place(this.#selected);
    const { scrollTop, clientHeight } = this.#frame;
    if (y < scrollTop) this.#frame.scrollTop = y - TITLE;
    if (y + STEP > scrollTop + clientHeight) this.#frame.scrollTop = y + 2 * STEP - clientHeight;
  }
}

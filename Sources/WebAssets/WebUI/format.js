// Formats and compares values for display.

const UNITS = ["bytes", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];

/** "64 MiB" or "2.8 MiB". It truncates like `ByteCountText`, so that terminals show the same figures. */
export function bytes(count) {
  if (count === 1) return "1 byte";
  let [unit, size] = [0, 1];
  while (count >= 1024 * size && unit < UNITS.length - 1) {
    size *= 1024;
    unit += 1;
  }
  const tenths = unit === 0 ? 0 : Math.min(9, Math.floor(count % size / Math.floor(size / 10)));
  return `${Math.floor(count / size)}${tenths ? `.${tenths}` : ""} ${UNITS[unit]}`;
}

export const number = (count) => count.toLocaleString("en");

/** "1 shard", "2 shards". */
export const counted = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

/** A duration in its largest unit of which it has two, such as "90 minutes" or "3 hours". */
export function roughDuration(seconds) {
  const [unit, length] = [["day", 86400], ["hour", 3600], ["minute", 60]].find(([, size]) => seconds >= 2 * size) ?? ["second", 1];
  return counted(Math.round(seconds / length), unit);
}

/** Abbreviates a CID or peer ID. */
export const short = (id) => (id.length > 20 ? `${id.slice(0, 9)}…${id.slice(-7)}` : id);

const DATE = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });
export const date = (text) => DATE.format(new Date(text));
const EXACT_DATE = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });
export const exactDate = (text) => EXACT_DATE.format(new Date(text));

/** Who made a change: a background job, or a token's owner with its label or ID. */
export function actor({ job, token, label, owner, owner_name: ownerName }) {
  if (job) return `the ${job} job`;
  if (!token) return "no token";
  return ownerName || owner !== token ? `${ownerName || owner || "token"} (${label || token})` : label || token;
}

export const compareText = new Intl.Collator(undefined, { numeric: true }).compare;

/** Joins percent-encoded path segments. They stay encoded, because names need not be UTF-8. */
export const joinPath = (...parts) => parts.filter(Boolean).join("/");
export const encodePath = (text) => text.split("/").map(encodeURIComponent).join("/");
/** Unlike decodeURIComponent, this replaces invalid UTF-8 instead of throwing. */
export const decodePath = (encoded) => new URLSearchParams(`name=${encoded}`).get("name");
/** Null if the path is not UTF-8, because an edit cannot name it. */
export function exactPath(encoded) {
  try {
    return decodeURIComponent(encoded);
  } catch {
    return null;
  }
}

/** A text field drops line breaks, so it shows them as symbols. */
export const toFieldText = (text) => text.replaceAll("\n", "␊").replaceAll("\r", "␍");

/** @param original What `toFieldText` has put into the field. */
export function fromFieldText(text, original) {
  if (text === toFieldText(original)) return original;
  return /[\n\r]/.test(original) ? text.replaceAll("␊", "\n").replaceAll("␍", "\r") : text;
}

export const pinName = (pin) => pin.name || short(pin.root);
export const peerName = (peers, id) => peers.find((peer) => peer.id === id)?.peername || short(id);

export function redundancy({ erasure, replicas_min: min, replicas_max: max }) {
  if (erasure) return `erasure ${erasure}`;
  if (max < 0) return "all servers";
  return min === max ? counted(min, "replica") : `${min}–${max} replicas`;
}

/** "1 server or 4 disks", or "no failure", as on terminals. */
export const tolerance = ({ zones, hosts, disks }) => [[zones, "zone"], [hosts, "server"], [disks, "disk"]]
  .filter(([count]) => count > 0).map(([count, noun]) => counted(count, noun)).join(" or ") || "no failure";

/** "0.4 ms" or "12 ms". */
export function latency(microseconds) {
  const tenths = Math.max(1, Math.floor(microseconds / 100));
  return `${tenths < 100 ? (tenths / 10).toFixed(1) : Math.floor(tenths / 10)} ms`;
}

/** "one:9096", as in the settings, for "/dns/one/tcp/9096". */
export function endpoint(multiaddress) {
  const [, kind, host, , port, ...rest] = multiaddress.split("/");
  if (!port || rest.length > 0) return multiaddress;
  return `${kind === "ip6" ? `[${host}]` : host}:${port}`;
}

/** "replica", "data" or "parity". */
export function holderKind(holder, erasure) {
  if (holder.fragment == null) return "replica";
  return holder.fragment < parseInt(erasure, 10) ? "data" : "parity";
}

/** "peer1", or "peer1:/mnt/d1" for a disk. */
export const holderName = ({ id, name, disk }) => (name || short(id)) + (disk ? `:${disk.path}` : "");

/** "peer1", or "peer1 (fragment 3, damaged)". */
export function holder({ id, name, disk, fragment, state }) {
  const details = [fragment != null && `fragment ${fragment}`, state !== "stored" && state].filter(Boolean);
  return holderName({ id, name, disk }) + (details.length ? ` (${details.join(", ")})` : "");
}

/** A transfer's rate, and the time left if it is known. */
export function speed(bytesPerSecond, secondsLeft) {
  const rate = `${bytes(Math.round(bytesPerSecond))}/s`;
  if (secondsLeft == null) return rate;
  const minutes = Math.ceil(secondsLeft / 60);
  return `${rate}, ${minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`} left`;
}

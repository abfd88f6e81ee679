// Commands and code that read the selected version, directory or file.
import { get, getPage, hasToken, url } from "./api.js";
import { link, make, note, renderLoaded } from "./dom.js";
import { decodePath, joinPath } from "./format.js";
import { use } from "./resources.js";
import { changed, view } from "./view.js";

const API = url("/").href.replace(/\/$/, "");

/** One word for a POSIX shell. */
const quote = (text) => (/^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);
/** Control characters could act on a terminal, and U+FFFD stands for bytes that are not UTF-8. */
const isPrintable = (text) => !/[\p{Cc}\uFFFD]/u.test(text);
const isBucketName = (name) => /^(?=.{3,63}$)[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$/.test(name);

/** Turns the errors that mean "there is none" into null. */
const optional = (promise) => promise.catch((error) => {
  if (error.status === 404 || error.status === 409) return null;
  throw error;
});

export function showSnippets({ version, pin }) {
  const selected = joinPath(view.path, view.file);
  const path = isPrintable(decodePath(selected)) ? selected : "";
  const source = use(JSON.stringify(["source", pin.root, pin.name, version?.version, path]),
    (signal) => describe(pin, version?.version, path, signal), { isLive: false });
  renderLoaded("snippets", source, (found) => [
    path && make("p", {}, "For ", make("strong", {}, decodePath(path)), ". ", link(changed({ path: "", file: "" }), "Read everything instead")),
    path !== selected && note("The selected path has unprintable characters, so these commands read everything."),
    hasToken() && note("Set ", make("code", {}, "INGEST_TOKEN_FILE"), " to a file that contains your token."),
    snippet("ingest-cli", `ingest-cli get --api ${quote(API)} ${quote(joinPath(found.reference, decodePath(path)))}`),
    snippet("curl", curl(found)),
    found.bucket && [snippet("AWS CLI", aws(found)), snippet("pandas", pandas(found))],
  ]);
}

/** Uses the dataset's name where it means this version, and otherwise the root. */
async function describe({ root, name }, number, path, signal) {
  const named = number && isPrintable(name) && !name.startsWith("-") && `${name}@${number}`;
  const [{ node }, meaning, endpoint] = await Promise.all([
    get(`/entries/${joinPath(root, path)}`, { limit: 1 }, { signal }),
    named && optional(get("/resolve", { ref: named }, { signal })),
    // The response also has the secret key, which must not reach the page.
    optional(get("/s3/credentials", {}, { signal }).then((credentials) => credentials.endpoint)),
  ]);
  const isNamed = meaning?.root === root;
  const isDirectory = node.type === "directory";
  const bucket = `${name}--${number}`;
  const hasBucket = Boolean(endpoint) && (isDirectory || Boolean(path));
  // A dataset with exactly the bucket's name takes precedence.
  const isBucketNamed = hasBucket && isNamed && isBucketName(bucket)
    && (await getPage("/datasets", { name: bucket, limit: 1 }, { signal })).items.length === 0;
  return {
    path, isDirectory, endpoint, reference: isNamed ? named : root,
    bucket: hasBucket && (isBucketNamed ? bucket : base32(root)),
    output: (decodePath(path).split("/").pop() || name || root).replace(/[^\p{L}\p{N}_.-]+|^[.-]+/gu, "_"),
  };
}

/** The version 1 form of a CID. Version 0 is a base58 multihash of a dag-pb block. */
function base32(cid) {
  if (!cid.startsWith("Qm")) return cid;
  const digits = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";
  const multihash = [...cid].reduce((value, digit) => value * 58n + BigInt(digits.indexOf(digit)), 0n);
  // 36 bytes, padded with two bits to 58 digits.
  const text = (((0x0170n << 272n) | multihash) << 2n).toString(32).padStart(58, "0");
  return `b${[...text].map((digit) => "abcdefghijklmnopqrstuvwxyz234567"[parseInt(digit, 32)]).join("")}`;
}

function curl({ reference, path, isDirectory, output }) {
  const target = url(`/ipfs/${joinPath(encodeURIComponent(reference).replaceAll("%40", "@"), path)}`, { format: isDirectory ? "tar" : null });
  const header = hasToken() ? ' -H "Authorization: Bearer $(cat "$INGEST_TOKEN_FILE")"' : "";
  return `curl -f${header} -o ${quote(output + (isDirectory ? ".tar" : ""))} ${quote(target.href)}`;
}

const aws = ({ bucket, path, isDirectory, output }) => `eval "$(ingest-cli s3 credentials --api ${quote(API)})"
aws s3 ${isDirectory ? "sync" : "cp"} ${quote(`s3://${joinPath(bucket, decodePath(path))}`)} ${quote(output)}`;

function pandas({ bucket, path, isDirectory, endpoint }) {
  const key = JSON.stringify(joinPath(bucket, decodePath(path)));
  let read = `content = s3.open_input_file(${key}).read()`;
  if (isDirectory || /\.parquet$/i.test(path)) read = `table = pandas.read_parquet(${key}, filesystem=s3)`;
  else if (/\.csv$/i.test(path)) read = `table = pandas.read_csv(s3.open_input_file(${key}))`;
  return `# Needs the credentials that the eval line above sets.${isDirectory ? " The directory must hold Parquet files." : ""}
import pandas
import pyarrow.fs

s3 = pyarrow.fs.S3FileSystem(endpoint_override=${JSON.stringify(endpoint)})
${read}`;
}

function snippet(title, text) {
  const code = make("pre", { "data-snippet": title }, text);
  async function copy({ target: button }) {
    getSelection().selectAllChildren(code);
    try {
      await navigator.clipboard.writeText(text);
      button.textContent = "Copied";
    } catch {
      // Browsers offer the clipboard only over HTTPS and on localhost.
      button.textContent = "Selected; press Ctrl+C";
    }
  }
  return [
    make("div", { class: "bar" }, make("h3", {}, title),
      make("button", { class: "push", "data-key": `copy ${title}`, "aria-live": "polite", onclick: copy }, "Copy")),
    code,
  ];
}

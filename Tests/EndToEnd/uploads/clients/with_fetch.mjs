import { createReadStream, readdirSync, readFileSync } from "node:fs";
import { setImmediate } from "node:timers/promises";

async function send(method, target, body) {
  const response = await fetch(process.argv[2] + target, { method, body, duplex: "half" });
  console.log(`${await response.text()}\n${response.status}`);
  // The connection returns to the pool in the next turn of the event loop.
  await setImmediate();
}

const form = new FormData();
for (const name of readdirSync("source")) form.append("file", new Blob([readFileSync(`source/${name}`)]), name);
await send("POST", "/", form);
await send("PUT", "/large.bin", createReadStream("large.bin"));
await send("PUT", "/?format=tar", createReadStream("broken.tar"));

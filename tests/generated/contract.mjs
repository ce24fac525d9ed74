// Makes every call of contracts.json by the generated client, without a server: it must send the words that the example
// has, and return the decoded reply. Usage: contract.mjs CONTRACTS CLIENT
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { camel, pascal, renamed } from './names.mjs';

const [contracts, client] = process.argv.slice(2);
const functions = await import(pathToFileURL(client));

/** 1.0 and 1 are one number. */
const words = (list) => list.map((w) => (w !== '' && Number.isFinite(Number(w)) ? Number(w) : w));

let calls = 0;
for (const c of JSON.parse(readFileSync(contracts))) {
  let sent;
  const library = new functions[pascal(c.library)](async (...words) => {
    sent = words;
    return c.reply;
  });
  const got = await library[camel(c.name)](renamed(c.params));
  assert.deepEqual([sent[0], sent[1], words(sent[2]), sent[3]], [c.name, c.keys, words(c.args), c.reads], c.name);
  assert.deepEqual(got, renamed(c.decoded), c.name);
  calls++;
}
console.log(`${calls} calls`);

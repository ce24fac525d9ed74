// Makes the calls of contracts.json through a proxy that drops replies. Usage: lost.mjs DRIVER LAYER CONTRACTS ADDRESS
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { Evald, UnknownOutcomeError, functions } from '../../clients/ts/dist/esm/index.js';
import { camel, pascal, renamed } from './names.mjs';

const [driver, layer, contracts, address] = process.argv.slice(2);
const module = createRequire(new URL('../../clients/ts/', import.meta.url))(driver), url = `redis://${address}`;
const client = driver === 'ioredis' ? new module.Redis(url, { retryStrategy: () => 1 })
  : await module.createClient({ url, socket: { reconnectStrategy: 1 } }).connect();
client.on('error', () => {});

const evald = new Evald(client), call = functions.over(client), calls = JSON.parse(readFileSync(contracts));
for (const c of calls) {
  const library = layer === 'package' ? evald.functions[c.library] : new functions[pascal(c.library)](call);
  const got = await library[camel(c.name)](renamed(c.params))
    .catch((error) => (error instanceof UnknownOutcomeError ? 'unknown outcome' : error));
  assert.deepEqual([c.name, got], [c.name, renamed(c.decoded)]);
}
console.log(`${calls.length} calls`);
process.exit();

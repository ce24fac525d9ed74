// Makes the calls of contracts.json through a proxy that drops replies. Usage: lost.mjs DRIVER LAYER CONTRACTS ADDRESS
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { Evald, UnknownOutcomeError, functions } from '../../clients/ts/dist/esm/index.js';
import { camel, pascal, renamed } from './names.mjs';

const [driver, layer, contracts, address] = process.argv.slice(2);
const module = createRequire(new URL('../../clients/ts/', import.meta.url))({ sentinel: 'redis', autopipelining: 'ioredis' }[driver] ?? driver);
const url = `redis://${address}`;

/** Connects through a Sentinel that names the proxy as the primary. */
async function throughSentinel() {
  const [host, port] = address.split(':'), bulk = (word) => `$${word.length}\r\n${word}\r\n`;
  const answer = ([command, ...args]) => {
    if (/psubscribe/i.test(command)) return args.map((pattern, i) => `*3\r\n${bulk('psubscribe')}${bulk(pattern)}:${i + 1}\r\n`).join('');
    return args[0] === 'MASTER' ? `*6\r\n${['ip', host, 'port', port, 'flags', 'master'].map(bulk).join('')}` : '*0\r\n';
  };
  const server = createServer((socket) => socket.setNoDelay().on('error', () => {}).on('data', (data) => {
    for (const request of String(data).split(/^\*\d+\r\n/m).slice(1)) socket.write(answer(request.split('\r\n').filter((_, i) => i % 2)));
  }));
  await once(server.listen(0, host), 'listening');
  return module.createSentinel({ name: 'mymaster', RESP: 2, sentinelRootNodes: [{ host, port: server.address().port }] }).connect();
}

const client = module.Redis ? new module.Redis(url, { retryStrategy: () => 1, enableAutoPipelining: driver === 'autopipelining' })
  : driver === 'sentinel' ? await throughSentinel()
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

// The scenario runner for TypeScript: node main.mjs PACKAGE HOST:PORT. scenario_test.go describes the protocol.
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { open } from './connections.mjs';

const [directory, address] = process.argv.slice(2);
const require = createRequire(`${directory}/package.json`);
const { ConflictError, Evald } = require('evald');
const dial = (address, options) => new (require('ioredis').Redis)(`redis://${address}`, options).on('error', () => {});
const shared = dial(address);

/** Only node-redis has a bounded queue. */
function dialBounded(address, commandsQueueMaxLength) {
  const client = require('redis').createClient({ url: `redis://${address}`, commandsQueueMaxLength }).on('error', () => {});
  client.connect().catch(() => {});
  return client;
}

const opened = {};
const operations = {
  async connect(_, { over, address: other, pool, driverTimeout, ...options }) {
    const redis = over ? await (opened[JSON.stringify(over)] ??= open(require, over))
      : pool ? dialBounded(other ?? address, pool) : other ? dial(other, { commandTimeout: driverTimeout }) : shared;
    const warnings = [];
    const logger = { warn: (message) => warnings.push(message) };
    return Object.assign(new Evald(redis, { ...options, logger }), { warnings, require });
  },
  'connect.load': (evald) => evald.load(),
  'connect.warnings': (evald) => evald.warnings,
};
for (const file of readdirSync(new URL('.', import.meta.url))) {
  if (file.endsWith('.mjs') && file !== 'main.mjs') Object.assign(operations, (await import(`./${file}`)).default);
}

const objects = {};
for await (const line of createInterface({ input: process.stdin })) {
  const { op, self, as, args } = JSON.parse(line);
  let result;
  try {
    result = await operations[op](objects[self], args);
    if (as) [objects[as], result] = [result, null];
  } catch (error) {
    result = { error: error instanceof ConflictError ? `ConflictError: ${error.message}` : String(error) };
  }
  console.log(JSON.stringify(result ?? null));
}
process.exit();

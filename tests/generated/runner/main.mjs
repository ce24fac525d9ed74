// The scenario runner for TypeScript: node main.mjs PACKAGE HOST:PORT. scenario_test.go describes the protocol.
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const [directory, address] = process.argv.slice(2);
const require = createRequire(`${directory}/package.json`);
const { Evald } = require('evald');
const dial = (address) => new (require('ioredis').Redis)(`redis://${address}`).on('error', () => {});
const shared = dial(address);

const operations = {
  connect(_, { address, ...options }) {
    const redis = address ? dial(address) : shared;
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
    result = { error: String(error) };
  }
  console.log(JSON.stringify(result ?? null));
}
process.exit();

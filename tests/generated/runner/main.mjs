// The scenario runner for TypeScript: node main.mjs PACKAGE HOST:PORT. scenario_test.go describes the protocol.
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const [directory, address] = process.argv.slice(2);
const require = createRequire(`${directory}/package.json`);
const { Evald } = require('evald');
const redis = new (require('ioredis').Redis)(`redis://${address}`);

const operations = {
  connect(_, options) {
    const warnings = [];
    return Object.assign(new Evald(redis, { ...options, logger: { warn: (message) => warnings.push(message) } }), { warnings });
  },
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
redis.disconnect();

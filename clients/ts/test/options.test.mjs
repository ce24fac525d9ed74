// Options are checked at construction, before the caller's code runs. Nothing connects.
import assert from 'node:assert/strict';
import { it } from 'node:test';
import Redis from 'ioredis';
import { createClient, createClientPool, createCluster, createSentinel } from 'redis';
import { Evald, functions } from 'evald';

it('a cache refuses durations that the server would, and a serializer without its methods', () => {
  const evald = new Evald(createClient());
  for (const option of ['ttl', 'stale', 'lease']) {
    for (const value of [-1, Infinity, 315_360_000_001]) {
      assert.throws(() => evald.cache({ name: 'c', [option]: value }), { name: 'RangeError', message: new RegExp(`^${option} must be`) });
    }
  }
  assert.throws(() => evald.cache({ name: 'c', serializer: {} }), /stringify and parse/);
});

it("node-redis's keyPrefix is refused", () => {
  const node = { host: '127.0.0.1', port: 1 };
  const kinds = [
    createClient,
    createClientPool,
    (options) => createClient(options).withTypeMapping({}),
    (options) => createCluster({ rootNodes: [{ socket: node }], ...options }),
    (options) => createSentinel({ name: 'm', sentinelRootNodes: [node], ...options }),
  ];
  for (const create of kinds) {
    for (const make of [(client) => new Evald(client), functions.over]) {
      for (const keyPrefix of ['live:', Buffer.from('live:')]) assert.throws(() => make(create({ keyPrefix })), /keyPrefix "live:"/);
      make(create({ keyPrefix: '' }));
      make(create({}));
    }
  }
});

it("ioredis's keyPrefix is refused only if it would not apply", () => {
  const client = new Redis({ lazyConnect: true, keyPrefix: 'live:' });
  functions.over(client);
  const { call } = client;
  client.call = function (name, ...args) {
    return call.call(this, name === 'FCALL' ? 'not known' : name, ...args); // as before version 5.9
  };
  assert.throws(() => functions.over(client), /keyPrefix "live:"/);
  assert.equal(client.status, 'wait');
});

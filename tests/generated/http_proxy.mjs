// overHttp with the responses of a proxy or a full server. Nothing connects, and only the client's pauses move its clock.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import vm from 'node:vm';

const source = new vm.Script(readFileSync(new URL('../../clients/ts/dist/cjs/functions.js', import.meta.url), 'utf8'));

/** Returns a client that gets these responses, and then the last one again. */
function client(responses, url = 'http://127.0.0.1') {
  const exports = {}, urls = [], delays = [];
  const now = () => delays.reduce((sum, ms) => sum + ms, 1);
  source.runInNewContext({ exports, URL, AbortController, AbortSignal, TextDecoder, TextEncoder, atob, crypto, Date: { now },
    setTimeout: (f, ms) => (delays.push(ms), setImmediate(f)), setInterval() {}, clearInterval() {} });
  const fetch = async (to) => responses[Math.min(urls.push(to), responses.length) - 1]();
  const call = exports.overHttp({ url, token: 't', fetch });
  const watch = async (last) => {
    for await (const value of call.watch('f', [], [], {})) if (value === last) return;
  };
  return { urls, delays, watch, write: () => call('f', [], [], false), read: () => call('f', [], [], true),
    unknown: exports.UnknownOutcomeError };
}

const page = (status) => () => new Response('<html>', { status });
const json = (status, body) => () => Response.json(body, { status });
const events = (...list) => () => new Response(list.map((event) => `data: ${event}\n\n`).join(''));
const value = (n) => `message,c,{"hash":"${n}","value":${n}}`;
const ok = json(200, { result: 1 }), notRun = /^ERR the request was not run: /;

const temporary = {
  'a full server': json(429, { error: 'ERR the request was not run: it exceeds rest-max-requests (1)' }),
  'a rate limit in JSON': json(429, { error: 'RATE_LIMITED' }),
  429: page(429), 502: page(502), 503: page(503), 504: page(504),
  'a stream that gives way': events('subscribe,c,1', 'error,,TRYAGAIN full'),
  'a live query that gives way': events('message,c,{"error":"TRYAGAIN full"}', 'unsubscribe,c,0'),
};
for (const [name, fault] of Object.entries(temporary)) {
  test(`a watch survives ${name}`, async () => {
    for (const before of [[], [events(value(1))]]) {
      const c = client([...before, ...Array(8).fill(fault), events(value(2))]);
      await c.watch(2);
      assert.ok(c.delays[0] <= 50 && c.delays[7] >= 500 && c.delays[7] <= 1000, `delays: ${c.delays}`);
    }
  });
}

test('a watch ends on a refusal, but outlasts a missing route', async () => {
  await assert.rejects(client([page(404)]).watch(), { message: notRun });
  await assert.rejects(client([events(value(1)), page(403), events(value(2))]).watch(2), { message: notRun });
  await assert.rejects(client([page(503), json(401, { error: 'WRONGPASS x' })]).watch(), { message: 'WRONGPASS x' });
  await client([events(value(1)), page(404), events(value(2))]).watch(2);
});

for (const status of [401, 403, 404, 405, 413, 414, 429, 431]) {
  test(`status ${status} is a refusal`, async () => {
    for (const refusal of [page(status), json(status, { message: 'no' }), json(status, { error: 'REFUSED' })]) {
      const first = client([refusal, ok]);
      await assert.rejects(first.write(), { message: notRun, status });
      assert.equal(first.urls.length, 1);

      assert.equal(await client([page(502), refusal, ok]).write(), 1); // the first attempt may have run
      const lasting = client([page(502), refusal]);
      await assert.rejects(lasting.write(), lasting.unknown);
      assert.equal(lasting.delays.reduce((sum, ms) => sum + ms), 9420);
    }
  });
}

test('other statuses prove nothing', async () => {
  for (const status of [400, 408, 499, 500, 502, 503, 504]) {
    assert.equal(await client([page(status), ok]).write(), 1);
    const c = client([page(status)]);
    await assert.rejects(c.write(), c.unknown);
  }
});

test('a base URL may end in slashes', async () => {
  for (const end of ['', '/', '//']) {
    const c = client([ok, events(value(1))], `http://127.0.0.1/db${end}`);
    await c.write();
    await c.watch(1);
    assert.equal(c.urls[0], 'http://127.0.0.1/db/');
    assert.ok(c.urls[1].startsWith('http://127.0.0.1/db/subscribe/'), c.urls[1]);
  }
});

test('a call that a node did not run is retried', async () => {
  for (const code of ['LOADING', 'CLUSTERDOWN', 'TRYAGAIN']) {
    const busy = json(503, { error: `${code} wait` });
    for (const kind of ['write', 'read']) {
      assert.equal(await client([busy, busy, ok])[kind](), 1);
      const c = client([busy]);
      await assert.rejects(c[kind](), (error) => error.message === `${code} wait` && !(error instanceof c.unknown));
      assert.equal(c.urls.length, 7);
    }
  }
});

test('after a failure, the next URL is used and kept', async () => {
  const down = () => Promise.reject(new TypeError('fetch failed')), [a, b, c] = [1, 2, 3].map((n) => `http://127.0.0.1:${n}/`);
  for (const kind of ['write', 'read']) {
    const nodes = client([down, json(503, { error: 'LOADING wait' }), ok, json(400, { error: 'MINE no' }), page(502), ok], [a, b, c]);
    assert.equal(await nodes[kind](), 1);
    await assert.rejects(nodes[kind](), { message: 'MINE no' });
    assert.equal(await nodes[kind](), 1);
    assert.deepEqual(nodes.urls, [a, b, c, c, c, a]);
  }
  assert.throws(() => client([], []), /empty/);
  assert.throws(() => client([], [a, 'no url']), /Invalid URL/);
});

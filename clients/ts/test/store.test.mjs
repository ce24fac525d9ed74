// The session store inside Express, express-session and Passport, against the server at REDIS_URL.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { after, it } from 'node:test';
import { promisify } from 'node:util';
import express from 'express';
import session from 'express-session';
import Redis from 'ioredis';
import passport from 'passport';
import { Evald } from 'evald';
import { sessionStore } from 'evald/http';

const HOUR = 3_600_000;
const redis = new Redis(process.env.REDIS_URL);
after(() => redis.disconnect());
const name = `store-${process.pid}`;
const newStore = (options) => sessionStore(session.Store, new Evald(redis), { name, timeout: 60_000, ...options });
const call = (store, method, ...args) => promisify(store[method])(...args);

passport.serializeUser((user, done) => done(null, user));
passport.deserializeUser((user, done) => done(null, user));

/** Serves an application, and returns a browser with one cookie. `handler` runs at /act. */
async function visit(t, store, options, handler) {
  const app = express().set('env', 'test');
  app.use(session({ store, secret: 'test', ...options }), passport.session());
  app.get('/act', handler);
  app.get('/', (req, res) => res.json({ user: req.user, flag: req.session.flag, cart: req.session.cart }));
  app.get('/cart', (req, res) => res.json((req.session.cart = 3)));
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  let cookie = '';
  return async (path) => {
    const response = await fetch(`http://127.0.0.1:${server.address().port}${path}`, { headers: { cookie } });
    cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie;
    return response.ok ? response.json() : response.status;
  };
}

for (const [settings, options] of Object.entries({ default: {}, recommended: { resave: false, saveUninitialized: false } })) {
  for (const keepSessionInfo of [false, true]) {
    it(`keeps a change after a login: ${settings} settings, keepSessionInfo ${keepSessionInfo}`, async (t) => {
      const get = await visit(t, newStore(), options, (req, res) => {
        req.login('ann', { keepSessionInfo }, () => res.json((req.session.flag = true)));
      });
      await get('/cart');
      await get('/act');
      assert.deepEqual(await get('/'), { user: 'ann', flag: true, ...(keepSessionInfo && { cart: 3 }) });
    });
  }

  for (const maxAge of [0, -1000]) {
    it(`ends a session whose maxAge is ${maxAge}: ${settings} settings`, async (t) => {
      const get = await visit(t, newStore(), options, (req, res) => res.json((req.session.cookie.maxAge = maxAge)));
      await get('/cart');
      await get('/act');
      assert.deepEqual(await get('/'), {});
    });
  }
}

it('applies overlapping saves in order, and brings no new session back', async () => {
  const [store, data] = [newStore(), { cookie: {} }];
  await Promise.all([1, 2, 3].map((n) => call(store, 'set', 'a', Object.assign(data, { n }))));
  assert.equal((await call(store, 'get', 'a')).n, 3);
  await call(store, 'set', 'a', { cookie: {}, n: 4 });
  assert.equal((await call(store, 'get', 'a')).n, 4);
  await call(store, 'destroy', 'a');
  await call(store, 'set', 'a', data);
  assert.equal(await call(store, 'get', 'a'), null);
});

it('keeps a rolling session whose stored cookie has run out', async () => {
  const store = newStore();
  await call(store, 'set', 'b', { cookie: { originalMaxAge: HOUR, maxAge: -5 } });
  assert.ok(await call(store, 'get', 'b'));
});

it('applies shorter durations to existing sessions, but not to a maxAge', async () => {
  for (const [sid, options, maxAge, hours] of [['c', { idle: HOUR }, null, 1], ['d', { idle: HOUR, absolute: HOUR }, 50 * HOUR, 50]]) {
    await call(newStore(), 'set', sid, { cookie: { originalMaxAge: maxAge } });
    assert.ok(await call(newStore(options), 'get', sid));
    const [created, deadline, idle] = await redis.hmget(`sess:${name}:{${sid}}`, '_c', '_a', '_i');
    assert.deepEqual([idle / HOUR, (deadline - created) / HOUR], [hours, maxAge ? hours : 30 * 24]);
  }
});

it('fails and logs if the server is silent', async (t) => {
  const silent = createServer().listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const [client, warnings] = [new Redis(silent.address().port, '127.0.0.1'), []];
  t.after(() => {
    client.disconnect();
    silent.close();
  });
  silent.on('connection', (socket) => socket.unref());
  const store = sessionStore(session.Store, new Evald(client, { logger: { warn: (line) => warnings.push(line) } }), { name, timeout: 5 });
  const get = await visit(t, store, {}, (req, res, next) => req.login('ann', next));
  assert.equal(await get('/act'), 500);
  assert.match(warnings.join(), /session store .* is unavailable/);
});

it('a store needs a name', () => {
  for (const options of [undefined, {}, { name: '' }]) {
    assert.throws(() => sessionStore(session.Store, new Evald(redis), options), /needs a name/);
  }
});

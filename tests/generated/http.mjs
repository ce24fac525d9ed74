// The generated client over the REST port, in a context that has only the web's APIs. Usage: http.mjs URL
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import vm from 'node:vm';

const exports = {}, url = process.argv[2];
const web = { fetch, URL, AbortController, AbortSignal, TextDecoder, TextEncoder, atob, crypto, setTimeout, setInterval, clearInterval };
vm.runInNewContext(readFileSync(new URL('../../clients/ts/dist/cjs/functions.js', import.meta.url), 'utf8'), { exports, ...web });
const { overHttp, Leaderboard, UnknownOutcomeError } = exports;
const token = 'secret', call = overHttp({ url, token });
const admin = async (...words) => (await fetch(url, { method: 'POST', headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify(words) })).json();
await admin('FUNCTION', 'LOAD', `#!lua name=t
  redis.register_function('add', function(keys) return redis.call('INCR', keys[1]) end)
  redis.register_function('odd', function() return {'é\\255', '1234567890123456', 2^60, redis.status_reply('OK')} end)
  redis.register_function('late', function(keys, args) redis.call('INCR', keys[1]) return redis.error_reply(args[1]) end)
  redis.register_function('refuse', function() return redis.error_reply('MINE no') end)`);

assert.deepEqual([...await call('odd', [], [], false)], ['é\udcff', '1234567890123456', '1152921504606846976', 'OK']);
await assert.rejects(call('refuse', [], [], false), { message: 'MINE no' });
await assert.rejects(overHttp({ url, token: 'wrong' })('add', ['n'], [], false), { message: /^WRONGPASS/ });

// Each fault hides the response to a call that has run.
const faults = [() => { throw new TypeError('fetch failed'); }, () => new Response('Bad gateway', { status: 502 }),
  () => Response.json({ error: 'UNCONFIRMED lost' }, { status: 503 }), () => new Response('{"resu')];
for (const [i, fault] of faults.entries()) {
  let attempts = 0;
  const lossy = async (...args) => fetch(...args).then((response) => (attempts++ === 0 ? fault() : response));
  assert.equal(await overHttp({ url, token, fetch: lossy })('add', ['n'], [], false), i + 1);
  assert.equal(attempts, 2);
}
// A function's own error is no reason to send it again, whatever its code. After a lost response, the call id prevents a second run.
for (const code of ['TRYAGAIN', 'LOADING', 'CLUSTERDOWN', 'UNCONFIRMED', 'BUSY', 'NOAUTH', 'WRONGPASS']) {
  const statuses = [], message = `${code} mine`;
  const counted = async (...args) => fetch(...args).then((response) => (statuses.push(response.status), response));
  await assert.rejects(overHttp({ url, token, fetch: counted })('late', [code], [message], false), { message });
  assert.deepEqual([statuses, await admin('GET', code)], [[400], { result: '1' }]);
}
let sent = 0;
const losesFirst = async (...args) => fetch(...args).then((response) => (sent++ === 0 ? faults[0]() : response));
await assert.rejects(overHttp({ url, token, fetch: losesFirst })('late', ['lost'], ['TRYAGAIN mine'], false), /TRYAGAIN mine/);
assert.deepEqual(await admin('GET', 'lost'), { result: '1' });

let attempts = 0;
const revoked = async (...args) => (attempts++ === 0 ? fetch(...args).then(faults[0]) : Response.json({ error: 'WRONGPASS x' }, { status: 401 }));
await assert.rejects(overHttp({ url, token, fetch: revoked })('add', ['n'], [], false), UnknownOutcomeError);

const board = new Leaderboard(overHttp({ url, token, prefix: 'a/b' })), keys = { board: 'lb:{größe}:top', info: 'lb:{größe}:top:info' };
await board.lbCreate(keys);
const seen = [];
for await (const top of board.watchLbTop(keys)) {
  seen.push(top.rows[0]?.score);
  if (seen.length === 3) break;
  if (seen.length === 2) await admin('CLIENT', 'KILL', 'TYPE', 'pubsub');
  await admin('ZADD', `a/b:${keys.board}`, seen.length, 'ann');
}
assert.deepEqual(seen, [undefined, 1, 2]);
await assert.rejects(new Leaderboard(overHttp({ url, token: 'wrong' })).watchLbTop(keys).next(), { message: /^WRONGPASS/ });
console.log('passed');

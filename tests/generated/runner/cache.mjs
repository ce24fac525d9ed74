// scenarios/cache.txt describes the operations.
import { setTimeout as pause } from 'node:timers/promises';

const special = { '<rich>': new Date(0), '<bad>': 1n };
const loader = (load) => async () => special[load] ?? load;
let results = {};
let finish;

export default {
  'connect.cache'(evald, { mark, timeout = 60_000, ...options }) {
    const serializer = mark && { stringify: (v) => mark + JSON.stringify(v), parse: (text) => JSON.parse(text.replace(mark, '')) };
    return evald.cache({ ...options, serializer, timeout: timeout < 0 ? undefined : timeout });
  },
  'cache.get': (cache, { key, load, ttl }) => cache.get(key, loader(load), { ttl }),
  'cache.type': async (cache, { key, load }) => typeof (await cache.get(key, loader(load))),
  'cache.set': (cache, { key, load, ttl }) => cache.set(key, load, { ttl }),
  'cache.invalidate': (cache, { key, soft }) => cache.invalidate(key, { soft }),
  'cache.begin': (cache, { key, load }) =>
    new Promise((loading) => {
      const finished = new Promise((resolve) => (finish = () => resolve(load)));
      results = { begin: cache.get(key, () => (loading(), finished)) };
    }),
  'cache.join'(cache, { key, load }) {
    results.join = cache.get(key, loader(load));
    return pause(20);
  },
  async 'cache.finish'() {
    finish();
    return { begin: await results.begin, join: await results.join };
  },
};

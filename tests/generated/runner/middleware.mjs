import { once } from 'node:events';

export default {
  async 'connect.middleware'(evald, { rule, closed, ...options }) {
    const limit = evald.require('evald/http').rateLimit(evald.limiter(rule), { ...options, ...(closed && { onError: () => false }) });
    const app = evald.require('express')().set('env', 'test').set('trust proxy', 'loopback');
    const server = app.use(limit).get('/', (_, response) => void response.send('hello')).listen(0, '127.0.0.1');
    await once(server, 'listening');
    return { url: `http://127.0.0.1:${server.address().port}`, limit };
  },
  'connect.clientKey': (evald, { of }) => of.map(evald.require('evald/http').clientKey),
  async 'middleware.request'({ url }, { from }) {
    const { status, headers } = await fetch(url, { headers: { 'X-Forwarded-For': from } });
    return { status, remaining: headers.get('RateLimit-Remaining') ?? '', retry: headers.get('Retry-After') ?? '' };
  },
  // It calls the middleware itself: fetch would spread the requests out.
  async 'middleware.burst'({ limit }, { count, within }) {
    const start = performance.now();
    const request = (resolve) => {
      const response = { set() {}, status: (code) => ({ send: () => resolve(code) }) };
      limit({ ip: '192.0.2.1' }, response, (error) => resolve(error ? 500 : 200));
    };
    const statuses = await Promise.all(Array.from({ length: count }, () => new Promise(request)));
    const [passed, limited, failed, shed] = [200, 429, 500, 503].map((code) => statuses.filter((status) => status === code).length);
    return { passed, limited, failed, shed, late: performance.now() - start > within };
  },
};

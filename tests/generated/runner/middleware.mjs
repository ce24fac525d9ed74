import { once } from 'node:events';

export default {
  async 'connect.middleware'(evald, { rule, closed, ...options }) {
    const limit = evald.require('evald/http').rateLimit(evald.limiter(rule), { ...options, ...(closed && { onError: () => false }) });
    const app = evald.require('express')().set('env', 'test').set('trust proxy', 'loopback');
    const server = app.use(limit).get('/', (_, response) => void response.send('hello')).listen(0, '127.0.0.1');
    await once(server, 'listening');
    return `http://127.0.0.1:${server.address().port}`;
  },
  async 'middleware.request'(url, { from }) {
    const { status, headers } = await fetch(url, { headers: { 'X-Forwarded-For': from } });
    return { status, remaining: headers.get('RateLimit-Remaining') ?? '', retry: headers.get('Retry-After') ?? '' };
  },
};

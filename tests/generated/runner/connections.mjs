// The kinds of connection that ioredis and node-redis offer, with the settings of docs/operate/cluster.md.
export async function open(require, { kind, ports, sentinels: sentinelPorts }) {
  const { Redis, Cluster } = require('ioredis');
  const redis = require('redis');
  const [nodes, sentinels] = [ports, sentinelPorts].map((list) => list.map((port) => ({ host: '127.0.0.1', port })));
  const timeouts = { socketTimeout: 600, connectTimeout: 600 };
  const socket = nodes[0];
  const sentinel = () => redis.createSentinel({ name: 'mymaster', sentinelRootNodes: sentinels });
  const client = {
    ioredis: () => new Redis({ ...socket, ...timeouts }),
    'ioredis-pipelining': () => new Redis({ ...socket, ...timeouts, enableAutoPipelining: true }),
    'ioredis-cluster': () => new Cluster(nodes, { redisOptions: timeouts, slotsRefreshInterval: 1000, slotsRefreshTimeout: 600 }),
    'ioredis-sentinel': () => new Redis({ name: 'mymaster', sentinels, sentinelCommandTimeout: 600, ...timeouts }),
    plain: () => redis.createClient({ socket }),
    resp2: () => redis.createClient({ socket, RESP: 2 }),
    pool: () => redis.createClientPool({ socket }, { maximum: 2 }),
    cluster: () => redis.createCluster({ rootNodes: nodes.map((socket) => ({ socket })) }),
    sentinel,
    'sentinel-lease': sentinel,
  }[kind]().on('error', () => {});
  if (!client.call) await client.connect();
  return kind === 'sentinel-lease' ? client.acquire() : client;
}

export default {
  async 'connect.firstUpdate'(evald) {
    for await (const rows of evald.board('empty', 'top').watch(1)) return rows;
  },
};

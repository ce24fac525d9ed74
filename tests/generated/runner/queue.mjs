const parts = ['ready', 'delayed', 'leased', 'body', 'dead'];

export default {
  'connect.queue': (evald, { name }) => ({
    util: evald.functions.util,
    keys: Object.fromEntries(parts.map((part) => [part, `q:{${name}}:${part}`])),
  }),
  'queue.add': ({ util, keys }, call) => util.queueAdd({ ...keys, delay: 0, prio: 0, maxTries: 2, payload: 'payload', ...call }),
  async 'queue.claim'({ util, keys }) {
    await util.queueReap({ ...keys, n: 100 });
    return (await util.queueLease({ ...keys, n: 1, lease: 1000 })).jobs[0];
  },
  'queue.ack': ({ util, keys }, { id, lease }) => util.queueAck({ ...keys, id, try: lease }),
};

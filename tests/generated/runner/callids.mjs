const named = (evald, callId) => (callId === undefined ? evald : evald.withCallId(callId));

export default {
  async 'connect.sequence'(evald, { name = 'n', callId, times = 1 }) {
    try {
      let block;
      for (let i = 0; i < times; i++) block = await named(evald, callId).functions.util.seqBlock({ counter: `seq:{${name}}`, n: 1 });
      return { first: Number(block.first) };
    } catch (error) {
      if (error.name !== 'UnknownOutcomeError') throw error;
      return { unknown: error.message.includes(error.callId), callId: error.callId };
    }
  },
  'connect.command': (evald, { callId, words }) => named(evald, callId).command(...words),
  'connect.spend': async (evald, { callId }) =>
    (await named(evald, callId).functions.util
      .counterBounded({ counter: 'stock', by: -8, min: 0, max: 1000, ttl: 60_000, saturate: false })).added !== 0,
  'connect.charge': (evald, { callId }) => named(evald, callId).balance('ann').run('work', 30, () => {}),
  'connect.score': async (evald, { callId }) => (await named(evald, callId).board('g', 'goals').submit('ann', 1, { op: 'incr' })).score,
};

import { once } from 'node:events';

const shared = {
  async reserve({ account }, { id, amount, ttl }) {
    try {
      return await account.reserve(id, amount, { ttl });
    } catch (error) {
      if (error.name !== 'InsufficientError') throw error;
      return { only: error.available, retryAfter: error.retryAfter === Infinity ? -1 : error.retryAfter };
    }
  },
  settle: ({ account }, { id, amount }) => account.settle(id, amount),
  cancel: ({ account }, { id }) => account.cancel(id),
  async hold(self, { id, amount, ttl }) {
    self.hold = await self.account.hold(id, amount, { ttl });
  },
  held: ({ hold }) => !hold.signal.aborted,
  settleHold: ({ hold }, { amount }) => hold.settle(amount),
  cancelHold: ({ hold }) => hold.cancel(),
  run: ({ account }, { id, amount, ttl, lose, used, cancel, fail }) =>
    account.run(id, amount, async (hold) => {
      if (lose) await Promise.all([once(hold.signal, 'abort'), account.cancel(id)]).then(() => account.reserve(id, amount, { ttl: 1 }));
      if (used !== undefined) await hold.settle(used);
      if (cancel) await hold.cancel();
      if (fail) throw new Error('the work failed');
    }, { ttl }),
};

export default {
  'connect.balance': (evald, { name, ...options }) => ({ account: evald.balance(name, options) }),
  'connect.budget': (evald, { owner, ...rule }) => ({ account: evald.limiter({ ...rule, algorithm: 'token_bucket' }).budget(owner) }),
  'balance.topUp': ({ account }, { id, amount }) => account.topUp(id, amount),
  'balance.charge': ({ account }, { id, amount }) => account.charge(id, amount),
  'balance.refund': ({ account }, { charge }) => account.refund(charge),
  'balance.refundPart': ({ account }, { charge, id, amount }) => account.refundPart(charge, id, amount),
  'balance.history': async ({ account }) => (await account.history())
    .filter((e) => Math.abs(e.at.getTime() - Date.now()) < 365 * 86_400_000).map((e) => `${e.kind} ${e.id} ${e.amount} ${e.balance}`),
  'connect.failingWork': (evald, { callId, amount, ...options }) =>
    (callId ? evald.withCallId(callId) : evald).balance('ann', options).run('work', amount, () => Promise.reject(new Error('the work ran'))),
  'balance.get': ({ account }) => account.get(),
  ...Object.fromEntries(['budget', 'balance'].flatMap((kind) => Object.entries(shared).map(([name, f]) => [`${kind}.${name}`, f]))),
};

/** With a price it is a checkout. */
const once = (evald, key, fingerprint, work, { price, user = 'ann', ...options }) =>
  price ? evald.balance(user).checkout(key, price, work, { fingerprint, ...options }) : evald.idempotent(key, fingerprint, work, options);

export default {
  'connect.idempotent': (evald, { key, fingerprint = '', body = '', fail, unknown, ...options }) =>
    once(evald, key, fingerprint, () => {
      if (unknown) throw new (evald.require('evald').UnknownOutcomeError)('timeout');
      if (fail) throw new Error('declined');
      return { status: 201, body };
    }, options),
  'connect.call': (evald, { key, fingerprint = '', body = '', obey, ...options }) =>
    new Promise((working, failed) => {
      const call = {};
      const work = (signal) =>
        new Promise((resolve, reject) => {
          Object.assign(call, { signal, finish: () => resolve({ status: 201, body }) });
          if (obey) signal.addEventListener('abort', () => reject(signal.reason));
          working(call);
        });
      call.result = once(evald, key, fingerprint, work, options);
      call.result.catch(failed);
    }),
  'call.lost': ({ signal }) => signal.aborted,
  'call.finish'({ finish, result }) {
    finish();
    return result;
  },
};

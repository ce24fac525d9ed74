export default {
  'connect.idempotent': (evald, { key, fingerprint = '', body = '', fail, ...options }) =>
    evald.idempotent(key, fingerprint, () => (fail ? Promise.reject(new Error('declined')) : { status: 201, body }), options),
  'connect.call': (evald, { key, fingerprint = '', body = '', obey, ...options }) =>
    new Promise((working, failed) => {
      const call = {};
      const work = (signal) =>
        new Promise((resolve, reject) => {
          Object.assign(call, { signal, finish: () => resolve({ status: 201, body }) });
          if (obey) signal.addEventListener('abort', () => reject(signal.reason));
          working(call);
        });
      call.result = evald.idempotent(key, fingerprint, work, options);
      call.result.catch(failed);
    }),
  'call.lost': ({ signal }) => signal.aborted,
  'call.finish'({ finish, result }) {
    finish();
    return result;
  },
};

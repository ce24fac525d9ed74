export default {
  'connect.mutex': (evald, { name, ...options }) => evald.mutex(name, options),
  'mutex.cycle': (mutex) => mutex.run((lock) => lock.fence, { timeout: 0 }),
};

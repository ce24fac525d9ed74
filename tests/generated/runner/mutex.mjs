export default {
  'connect.mutex': (evald, { name, ...options }) => evald.mutex(name, options),
  'mutex.acquire': (mutex) => mutex.tryAcquire(),
  'lock.release': (lock) => lock.release(),
  'mutex.cycle': (mutex) => mutex.run((lock) => lock.fence, { timeout: 0 }),
};

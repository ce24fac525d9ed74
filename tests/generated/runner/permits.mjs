const release = async (self) => self.lock.release();
const held = (self) => !self.lock.signal.aborted;

export default {
  'connect.semaphore': (evald, { name, max, ttl }) => ({ semaphore: evald.semaphore(name, max, { ttl }) }),
  'semaphore.cycle': ({ semaphore }, { weight }) => semaphore.run(() => semaphore.inUse(), { weight, timeout: 0 }),
  async 'semaphore.take'(self, { weight }) {
    self.lock = await self.semaphore.acquire({ weight });
  },
  async 'semaphore.try'({ semaphore }, { weight }) {
    const lock = await semaphore.tryAcquire({ weight });
    await lock?.release();
    return lock !== null;
  },
  'semaphore.wait'(self, { weight, timeout }) {
    self.stop = new AbortController();
    self.waiting = self.semaphore.acquire({ weight, timeout, signal: self.stop.signal });
    self.waiting.catch(() => {});
  },
  async 'semaphore.join'(self) {
    self.lock = await self.waiting;
  },
  'semaphore.cancel'(self) {
    self.stop.abort();
    return self.waiting.then(() => false, () => true);
  },
  'semaphore.held': held,
  'semaphore.release': release,
  'connect.election': (evald, { name, ...options }) => ({ election: evald.election(name, options) }),
  async 'election.campaign'(self) {
    const stop = new AbortController();
    try {
      self.lock = await self.election.campaign({ signal: stop.signal, observe: (leader) => stop.abort({ leader }) });
      return { epoch: self.lock.fence };
    } catch (error) {
      if (error.leader) return error;
      throw error;
    }
  },
  'election.held': held,
  'election.release': release,
};

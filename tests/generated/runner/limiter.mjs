export default {
  'connect.limiter': (evald, options) => evald.limiter(options),
  'limiter.take': (limiter, { id, cost }) => limiter.take(id, cost),
  'limiter.reset': (limiter, { id }) => limiter.reset(id),
};

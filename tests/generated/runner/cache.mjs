export default {
  'connect.cache': (evald, options) => evald.cache(options),
  'cache.get': (cache, { key, load }) => cache.get(key, async () => load),
  'cache.invalidate': (cache, { key }) => cache.invalidate(key),
};

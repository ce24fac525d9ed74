// The names of headers, as the generated client has them.
export const pascal = (name) => name.replace(/(^|_)([a-z0-9])/g, (_all, _gap, letter) => letter.toUpperCase());
export const camel = (name) => pascal(name).replace(/^./, (letter) => letter.toLowerCase());

/** Names as JavaScript has them, at every depth. */
export const renamed = (v) =>
  Array.isArray(v) ? v.map(renamed)
  : v && typeof v === 'object' ? Object.fromEntries(Object.entries(v).map(([name, x]) => [camel(name), renamed(x)]))
  : v;

import { text } from './functions.js';

/** The name of the instances whose keys have no name in them. Releases before 0.8.0 used those keys if no name was given. */
export const UNNAMED = '(unnamed)';

/**
 * What the keys of an instance begin with. A name can neither add a hash tag nor reach into another name's keys. Throws TypeError
 * without a name.
 */
export function namespace(base: string, name: string | undefined): string {
  if (name == null || text(name) === '') {
    throw new TypeError(
      `a limiter, session store or cache needs a name, which keeps its data apart; '${UNNAMED}' reaches data that was stored without one`,
    );
  }
  return text(name) === UNNAMED ? base : `${base}:${segment(name)}`;
}

/** A name or id as one segment of a key. */
export function segment(name: string): string {
  return text(name).replace(/[%:{}]/g, encodeURIComponent);
}

/** A key whose slot follows from the id. Throws TypeError if the id has no text form: all such callers would share one key. */
export function tagged(base: string, id: string): string {
  return `${base}:{${text(id)}}`;
}

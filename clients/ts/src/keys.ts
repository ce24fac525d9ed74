import { text } from './functions.js';

/** What the keys of an instance begin with. A name can neither add a hash tag nor reach into another name's keys. */
export function namespace(base: string, name: string | undefined): string {
  return name ? `${base}:${text(name).replace(/[%:{}]/g, encodeURIComponent)}` : base;
}

/** A key whose slot follows from the id. Throws TypeError if the id has no text form: all such callers would share one key. */
export function tagged(base: string, id: string): string {
  return `${base}:{${text(id)}}`;
}

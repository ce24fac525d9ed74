/** Restores the bytes of a reply, in whose text a byte that is not UTF-8 is U+DC00 plus its value. */

/** @internal */
export function encode(text: string): Buffer {
  const parts = text.split(/([\udc80-\udcff]+)/u); // the odd ones are escapes, of which Latin-1 takes the low byte
  return Buffer.concat(parts.map((part, i) => Buffer.from(part, i % 2 ? 'latin1' : 'utf8')));
}

export function hasEscapes(text: unknown): boolean {
  return typeof text === 'string' && /[\udc80-\udcff]/u.test(text);
}

/** Converts between bytes and text without loss, as Python's surrogateescape does: a byte that is not UTF-8 is U+DC00 plus its value. */
const ESCAPE = 0xdc00;
/** Matches, in Latin-1, what has the shape of a multibyte sequence, or else one byte that is not ASCII. */
const sequences = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g;

function utf8(bytes: Buffer): string | undefined {
  const text = bytes.toString();
  return !text.includes('\ufffd') || Buffer.from(text).equals(bytes) ? text : undefined;
}

function decodeSequence(latin1: string): string {
  const text = latin1.length > 1 && utf8(Buffer.from(latin1, 'latin1'));
  return text || String.fromCharCode(...Array.from(latin1, (byte) => ESCAPE + byte.charCodeAt(0)));
}

/** @internal */
export function decode(bytes: Buffer): string {
  return utf8(bytes) ?? bytes.toString('latin1').replace(sequences, decodeSequence);
}

/** @internal */
export function encode(text: string): Buffer {
  const parts = text.split(/([\udc80-\udcff]+)/u); // the odd ones are escapes, of which Latin-1 takes the low byte
  return Buffer.concat(parts.map((part, i) => Buffer.from(part, i % 2 ? 'latin1' : 'utf8')));
}

export function hasEscapes(text: unknown): boolean {
  return typeof text === 'string' && /[\udc80-\udcff]/u.test(text);
}

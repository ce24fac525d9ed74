/** What the keys of an instance begin with. A name can neither add a hash tag nor reach into another name's keys. */
export function namespace(base: string, name: string | undefined): string {
  return name ? `${base}:${name.replace(/[%:{}]/g, encodeURIComponent)}` : base;
}

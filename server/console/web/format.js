// Numbers as people read them.
// @ts-nocheck: untyped, but typed files import it.

export const none = '–';

export function number(n) {
  if (n == null || Number.isNaN(n)) return none;
  const size = Math.abs(n);
  if (size >= 1e9) return short(n / 1e9) + ' G';
  if (size >= 1e6) return short(n / 1e6) + ' M';
  if (size >= 1e4) return short(n / 1e3) + ' k';
  if (size >= 100 || Number.isInteger(n)) return Math.round(n).toLocaleString('en');
  return short(n);
}

const short = n => String(Number(n.toPrecision(3)));

export function bytes(n) {
  if (n == null) return none;
  let unit = 0;
  while (n >= 1024 && unit < 4) { n /= 1024; unit++; }
  return (unit ? short(n) : Math.round(n)) + ' ' + ['B', 'KB', 'MB', 'GB', 'TB'][unit];
}

// micros writes a duration given in us.
export function micros(us) {
  if (us == null) return none;
  if (us < 1) return Math.round(us * 100) / 100 + ' µs';
  if (us < 1000) return short(us) + ' µs';
  if (us < 1e6) return short(us / 1e3) + ' ms';
  return seconds(us / 1e6);
}

export function seconds(s) {
  if (s == null) return none;
  if (s < 60) return short(s) + ' s';
  if (s < 3600) return `${Math.floor(s / 60)} min ${pad(s % 60)}`;
  if (s < 86400) return `${Math.floor(s / 3600)} h ${pad(s % 3600 / 60)}`;
  return `${Math.floor(s / 86400)} d ${Math.floor(s % 86400 / 3600)} h`;
}

const pad = n => String(Math.floor(n)).padStart(2, '0');

export const percent = share => share == null ? none : share > 0 && share < 1e-4 ? '< 0.01 %' : short(100 * share) + ' %';

// clock writes the time of day, with the date if it is another day.
export function clock(ms, withSeconds) {
  const t = new Date(ms), day = t.toDateString() === new Date().toDateString() ? '' : `${t.getDate()}.${t.getMonth() + 1}. `;
  return `${day}${pad(t.getHours())}:${pad(t.getMinutes())}` + (withSeconds ? ':' + pad(t.getSeconds()) : '');
}

export function ago(unixSeconds) {
  return unixSeconds > 0 ? seconds(Math.max(0, Math.round(Date.now() / 1000 - unixSeconds))) + ' ago' : 'never';
}

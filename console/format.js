// Numbers and times as people read them.

const whole = new Intl.NumberFormat('en', {maximumFractionDigits: 0});
const short = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 4});
const clock = new Intl.DateTimeFormat('en-GB', {timeStyle: 'medium'});
const day = new Intl.DateTimeFormat('en-GB', {dateStyle: 'medium', timeStyle: 'medium'});

export const number = (n = 0) => (n >= 1e6 ? short : whole).format(n);
export const count = (n, one, many = one + 's') => `${number(n)} ${n === 1 ? one : many}`;
export const rate = (n) => (n === undefined ? '–' : `${n > 0 && n < 10 ? n.toFixed(1) : number(n)}/s`);
export const cpu = (cores = 0) => `${number(cores * 100)} %`;  // of one core

export function bytes(n = 0) {
  const units = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB'];
  let i = 0;
  for (; n >= 1000 && i < units.length - 1; ++i) n /= 1024;
  return `${i && n < 10 ? n.toFixed(1) : whole.format(n)} ${units[i]}`;
}

export function duration(seconds = 0) {
  const units = [['d', 86400], ['h', 3600], ['min', 60], ['s', 1]];
  const first = units.findIndex(([, size]) => seconds >= size);
  if (first < 0) return seconds > 0 ? `${Math.round(seconds * 1000)} ms` : '0 s';
  const [unit, size] = units[first], next = units[first + 1];
  const rest = next ? Math.floor(seconds % size / next[1]) : 0;
  return `${Math.floor(seconds / size)} ${unit}${rest ? ` ${rest} ${next[0]}` : ''}`;
}

export function time(ms) {
  const today = new Date(ms).toDateString() === new Date().toDateString();
  return (today ? clock : day).format(ms);
}

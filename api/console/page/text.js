// Turns numbers, times and keys into words. Nothing here touches the document.
//
// A key is a string with one character for each byte, as `atob` returns it.

const KEY_BYTES_SHOWN_MAX = 200;

// Controls, unassigned and invisible characters, those that change the direction of writing, blanks
// other than the space, and piles of accents that would grow out of their line.
const UNPRINTABLE = /[\p{C}\p{Default_Ignorable_Code_Point}]|(?! )\p{Z}|\p{M}{4,}/gu;

// The well-formed sequences of UTF-8 with more than one byte (RFC 3629), or any other high byte.
const HIGH_BYTES = new RegExp(
    '[\xc2-\xdf]T|\xe0[\xa0-\xbf]T|\xed[\x80-\x9f]T|[\xe1-\xec\xee\xef]TT|\xf0[\x90-\xbf]TT|'
        .concat('[\xf1-\xf3]TTT|\xf4[\x80-\x8f]TT|[\x80-\xff]').replaceAll('T', '[\x80-\xbf]'),
    'g');

export const hex = (bytes) =>
  bytes.replace(/./gs, (b) => b.charCodeAt(0).toString(16).padStart(2, '0'));

function escapeCharacter(character) {
  const code = character.codePointAt(0);
  return code < 0x80 ? `\\x${hex(character)}` : `\\u{${code.toString(16)}}`;
}

// Escapes what would be invisible, or would disturb the text around it.
export function printable(text) {
  return text.replace(UNPRINTABLE, (found) => [...found].map(escapeCharacter).join(''));
}

// Reads UTF-8. `other` gives the text for each byte that is not part of a character.
export function decode(all, other) {
  return all.replace(HIGH_BYTES, (bytes) => bytes.length === 1 ?
      other(bytes) : decodeURIComponent(hex(bytes).replace(/../g, '%$&')));
}

// Different bytes give different texts.
export function bytesText(all) {
  return printable(decode(all.replaceAll('\\', '\\\\'), (byte) => `\\x${hex(byte)}`));
}

// Undoes bytesText. A backslash that begins no escape stands for itself.
export function textBytes(text) {
  const utf8 = (part) => String.fromCharCode(...new TextEncoder().encode(part));
  return text.replace(/\\x([\da-f]{2})|\\u\{((?:10|[\da-f])?[\da-f]{1,4})\}|\\(\\)|./gisu,
      (found, byte, point, slash) => byte ? String.fromCharCode(parseInt(byte, 16)) :
          utf8(point ? String.fromCodePoint(parseInt(point, 16)) : slash ?? found));
}

export function keyText(key) {
  const text = bytesText(key.slice(0, KEY_BYTES_SHOWN_MAX));
  return key.length > KEY_BYTES_SHOWN_MAX ? `${text}… (${number(key.length)} bytes)` : text;
}

// Cuts the middle, because neighbouring keys often differ only at their ends.
export function shorten(text, length) {
  const characters = [...text];
  if (characters.length <= length) return text;
  const head = Math.floor((length - 1) / 2);
  return [...characters.slice(0, head), '…', ...characters.slice(head + 1 - length)].join('');
}

// Whether every shell takes the word as it stands, and no program takes it for a flag.
export const isPlainWord = (word) => /^\w[\w./:+-]*$/.test(word);

// Returns keys as operands of a command. Hexadecimal digits are safe in every shell; quotes are
// not.
export function keyOperands(...keys) {
  const plain = keys.every((key) => key === '' || isPlainWord(key));
  const words = keys.map((key) => (plain ? key : hex(key)) || '""');
  return (plain ? words : ['--hex', ...words]).join(' ');
}

const GROUPED = new Intl.NumberFormat('en-US', {maximumFractionDigits: 0});
export const number = (value) => GROUPED.format(Number(value));
export const sum = (values) => values.reduce((total, value) => total + Number(value), 0);
export const percent = (share) => `${Math.round(100 * share)}%`;
export const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);
export const sentence = (text) => `${capital(text)}${text.endsWith('.') ? '' : '.'}`;

export function count(value, one, many = `${one}s`) {
  return `${number(value)} ${number(value) === '1' ? one : many}`;
}

export function rate(perSecond) {
  return perSecond >= 0.05 && perSecond < 0.95 ? perSecond.toFixed(1) : number(perSecond);
}

export function size(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let value = Number(bytes);
  while (value >= 1024 && units.length > 1) {
    value /= 1024;
    units.shift();
  }
  return `${units[0] === 'B' || value >= 100 ? number(value) : +value.toFixed(1)} ${units[0]}`;
}

export function duration(milliseconds) {
  const seconds = Math.max(0, milliseconds) / 1000;
  if (seconds > 0 && seconds < 1) return `${Math.round(milliseconds)} ms`;
  if (seconds < 120) return `${Math.floor(seconds)} s`;
  if (seconds < 7200 && seconds !== 3600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} d`;
}

export function latency(microseconds) {
  if (microseconds < 999.5) return `${number(microseconds)} µs`;
  const [value, unit] =
      microseconds < 999500 ? [microseconds / 1e3, 'ms'] : [microseconds / 1e6, 's'];
  return `${+value.toPrecision(3)} ${unit}`;
}

export const ago = (atMs, nowMs) => `${duration(Math.max(1000, nowMs - atMs))} ago`;

// Returns the time of day in the browser's zone.
export const clock = (atMs) => new Date(Number(atMs)).toTimeString().slice(0, 8);
export const moment = (atMs) => new Date(Number(atMs)).toLocaleString('sv');
export const weekday = (atMs) => new Date(Number(atMs)).toDateString().slice(0, 3);

export function list(words) {
  return words.length < 2 ? words.join('') : `${words.slice(0, -1).join(', ')} and ${words.at(-1)}`;
}

// Returns "store 3", "stores 2 and 3", or "9 stores".
export function named(noun, ids) {
  return ids.length > 5 ? count(ids.length, noun) :
      `${noun}${ids.length === 1 ? '' : 's'} ${list(ids)}`;
}

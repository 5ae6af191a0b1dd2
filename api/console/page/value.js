// Shows stored bytes as text, as indented JSON or in hexadecimal digits.
//
// Text appears as it is stored. Only what cannot be seen or would disturb the page is escaped, and
// such an escape is marked, so it differs from a backslash in the value.

import {html, verbatim} from './dom.js';
import {decode, hex, printable} from './text.js';

// Writing systems and emoji need the joiners, the marks of direction and the variation selectors.
const HARMLESS = '[\\t\\n\\u200c-\\u200f\\u061c]|\\p{Variation_Selector}|\\r\\n';
const DISTURBING = new RegExp(
    `((?:(?!${HARMLESS})[\\p{C}\\p{Default_Ignorable_Code_Point}\\p{Zl}\\p{Zp}])+|\\p{M}{6,})`,
    'u');
// A value that is cut may end inside a character.
const BROKEN_END = /(?:[\xc2-\xf4]|[\xe0-\xf4][\x80-\xbf]|[\xf0-\xf4][\x80-\xbf]{2})$/;
const INDENT_MAX = 20;
const HEX_LINE_BYTES = 16;

// A byte that is not UTF-8 becomes a lone surrogate, which no UTF-8 can give.
const textOf = (bytes, isCut) => decode(isCut ? bytes.replace(BROKEN_END, '') : bytes,
                                        (byte) => String.fromCharCode(0xdc00 + byte.charCodeAt(0)));

function marked(text) {
  return text.split(DISTURBING).map((part, at) => at % 2 === 0 ? part && verbatim(part) :
      html('span.escape', printable(part).replace(/\\u\{dc(..)\}/g, '\\x$1')));
}

// Returns the text on one line, for a table.
export function valueLine(bytes, isCut = false) {
  return html('code', textOf(bytes, isCut).split(/\r?\n/).map(
      (line, at) => [at > 0 && html('span.escape', '↵'), marked(line)]), isCut && '…');
}

// Changes only blanks, because parsing would round large numbers and drop repeated names. Returns
// '' unless the text is an object or an array.
function indented(text) {
  try {
    if (!(JSON.parse(text) instanceof Object)) return '';
  } catch {
    return '';
  }
  let depth = 0;
  const newLine = (change) => {
    depth += change;
    return `\n${'  '.repeat(Math.min(depth, INDENT_MAX))}`;
  };
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token.startsWith('"')) return token;
    if (token === '{' || token === '[') return token + newLine(1);
    if (token === '}' || token === ']') return newLine(-1) + token;
    if (token === ',') return token + newLine(0);
    return token === ':' ? ': ' : token.replace(/\s/g, '');
  });
}

function hexLines(bytes) {
  return Array.from({length: Math.ceil(bytes.length / HEX_LINE_BYTES)}, (_, line) => {
    const part = bytes.slice(line * HEX_LINE_BYTES, (line + 1) * HEX_LINE_BYTES);
    return `${(line * HEX_LINE_BYTES).toString(16).padStart(4, '0')}  ` +
        `${hex(part).replace(/../g, '$& ').padEnd(3 * HEX_LINE_BYTES)} ` +
        part.replace(/[^ -~]/g, '.');
  }).join('\n');
}

// Returns the forms that the value has, by their names in the address. Each has a title and a
// function that draws it.
export function formsOf(bytes, isCut) {
  const text = textOf(bytes, isCut);
  const json = !isCut && indented(text);
  const box = (name, content) =>
    html(`pre.value.${name}`, {tabindex: 0, 'data-key': name}, content);
  return new Map([
    ['stored', {title: 'As stored', draw: () => box('stored', marked(text))}],
    json && ['formatted', {title: 'Formatted', draw: () => box('formatted', marked(json))}],
    ['hex', {title: 'Hexadecimal', draw: () => box('hex', verbatim(hexLines(bytes)))}],
  ].filter(Boolean));
}

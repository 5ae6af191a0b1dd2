// Checks values against the shapes of signatures.json [L-41]. A shape lists alternatives. Each is
// the name of a kind, `{is}` for one text, `{list}` with the shape of its items, or `{record}` with
// the index of its fields. The name of an optional field ends in a question mark. `{advice}` fits
// no value, and only adds to the refusal. A field that has nothing else is never taken.
'use strict';

const { types } = require('node:util');
const { invalid } = require('./errors');

/**
 * @typedef {string | {is: string} | {list: Shape} | {record: number} | {advice: string}}
 *   Alternative
 */
/** @typedef {Alternative[]} Shape */
/**
 * Returns nothing for a value that fits, and otherwise a message about the place of that value.
 * @typedef {(value: any) => ((place: string) => string) | undefined} Check
 */

/** @type {{records: Record<string, Shape>[]}} */
const { records } = /** @type {any} */ (require('./signatures.json'));

/** @param {any} value */
function isRecord(value) {
  if (typeof value !== 'object' || value === null) return false;
  return value.constructor === Object || {}.toString.call(value) === '[object Object]';
}

/** @param {any} value */
const isList = (value) => typeof value === 'object' && value !== null && Symbol.iterator in value;

/** @type {Record<string, [string, (value: any) => boolean]>} */
const KINDS = {
  bigint: ['a bigint', (value) => typeof value === 'bigint' || typeof value === 'number'],
  boolean: ['true or false', (value) => typeof value === 'boolean'],
  bytes: ['a Buffer or Uint8Array', types.isUint8Array],
  date: ['a Date', types.isDate],
  dictionary: ['an object', isRecord],
  function: ['a function', (value) => typeof value === 'function'],
  logger: ['a logger', (value) => Object(value) === value],
  map: ['a Map', types.isMap],
  number: ['a number', (value) => typeof value === 'number'],
  signal: ['an AbortSignal', (value) => typeof value?.addEventListener === 'function'],
  stream: ['a stream', (value) => typeof value?.[Symbol.asyncIterator] === 'function'],
  string: ['a string', (value) => typeof value === 'string'],
};

/**
 * Only an array can be read twice for sure, so other lists are checked when their call reads them.
 * @type {WeakMap<object, Check>}
 */
const postponed = new WeakMap();

/**
 * Returns the items of a list, and checks them if that was postponed.
 * @template T
 * @param {Iterable<T>} list
 * @param {string} what
 */
function itemsOf(list, what) {
  const items = [...list];
  const complaint = postponed.get(list)?.(items);
  if (complaint) throw invalid(complaint(what));
  return items;
}

/**
 * @param {Shape} shape is that of the items.
 * @returns {Check}
 */
function listCheck(shape) {
  const checkItem = checkOf(shape, true);
  /** @type {Check} */
  const check = (list) => {
    if (!Array.isArray(list)) return void postponed.set(list, check);
    for (let index = 0; index < list.length; index++) {
      const complaint = checkItem(list[index]);
      if (complaint) return (place) => complaint(`${place}[${index}]`);
    }
    return undefined;
  };
  return check;
}

/**
 * Returns the fields of a record or the parameters of a call.
 * @param {Record<string, Shape>} shapes
 */
function fieldsOf(shapes) {
  return Object.entries(shapes).map(([marked, shape]) => {
    const required = !marked.endsWith('?');
    const taken = shape.some((each) => typeof each === 'string' || !('advice' in each));
    return { name: marked.replace('?', ''), required, taken, check: checkOf(shape, required) };
  });
}

/**
 * @param {Record<string, Shape>} shapes
 * @returns {Check}
 */
function recordCheck(shapes) {
  const fields = fieldsOf(shapes);
  const checks = new Map(fields.map(({ name, check }) => [name, check]));
  const required = fields.filter((field) => field.required).map(({ name }) => name);
  const taken = fields.filter((field) => field.taken).map(({ name }) => name);
  const known = taken.sort().join(', ');
  return (record) => {
    for (const name in record) {
      if (record[name] === undefined) continue;
      const check = checks.get(name);
      if (!check) return (place) => `this call does not take ${name} in ${place}; use ${known}`;
      const complaint = check(record[name]);
      if (complaint) return (place) => complaint(`${place}.${name}`);
    }
    for (const name of required) {
      if (record[name] === undefined) return (place) => `${place}.${name} is required`;
    }
    return undefined;
  };
}

/**
 * A record must fit one variant. If their field `type` tells them apart, that chooses it.
 * @param {Record<string, Shape>[]} variants
 * @returns {Check}
 */
function variantsCheck(variants) {
  const checks = variants.map(recordCheck);
  if (checks.length === 1) return checks[0];
  if (variants[0].type) {
    const tags = variants.map(({ type }) => /** @type {{is: string}} */ (type[0]).is);
    const unknown = (/** @type {string} */ place) => `${place}.type must be ${tags.join(' or ')}`;
    return (record) => (checks[tags.indexOf(record.type)] ?? (() => unknown))(record);
  }
  return (record) => {
    const complaint = checks[0](record);
    return complaint && checks.every((check) => check(record)) ? complaint : undefined;
  };
}

/**
 * @param {Shape} shape
 * @param {boolean} required
 * @returns {Check}
 */
function checkOf(shape, required) {
  /** @type {[string, (value: any) => boolean, Check?][]} */
  const ways = [];
  const variants = [];
  let advice = '';
  for (const each of shape) {
    if (typeof each === 'string') ways.push(KINDS[each]);
    else if ('is' in each) ways.push([`'${each.is}'`, (value) => value === each.is]);
    else if ('list' in each) ways.push(['a list', isList, listCheck(each.list)]);
    else if ('advice' in each) advice = `; ${each.advice}`;
    else variants.push(records[each.record]);
  }
  if (variants.length > 0) ways.push(['a plain object', isRecord, variantsCheck(variants)]);
  const wanted = ways.map(([name]) => name).join(' or ');
  return (value) => {
    if (value === undefined) return required ? (place) => `${place} is required` : undefined;
    for (const way of ways) if (way[1](value)) return way[2]?.(value);
    if (ways.length === 0) return (place) => `this call does not take ${place}${advice}`;
    return (place) => `${place} must be ${wanted}${required ? '' : ', or be left out'}${advice}`;
  };
}

module.exports = { fieldsOf, itemsOf };

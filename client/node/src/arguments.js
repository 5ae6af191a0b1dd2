// Checks the limits of what users pass, and returns it as the API's fields [L-7], [L-9].
// guard.js has checked the names and types before.
// An argument that is `undefined` stays so, unless the check says that it is required.
'use strict';

const { types } = require('node:util');
const { invalid } = require('./errors');
const { itemsOf } = require('./shapes');
const { take } = require('./spent');
const { toLong } = require('./wire');

const KEY_BYTES_MAX = 8 << 10;
const VALUE_BYTES_MAX = 4 << 20;
const REQUEST_BYTES_MAX = 16 << 20;
const CONSISTENCY_READ_INDEX = 2;
const DURABILITY_QUORUM = 1;

/**
 * @param {string} what
 * @param {number} size
 * @param {number} limit
 */
function checkSize(what, size, limit) {
  if (size > limit) throw invalid(`${what} has ${size} bytes, and the limit is ${limit}`);
}

/**
 * Returns a copy of required bytes, so that the user may change them while the call goes on.
 * @param {unknown} given
 * @param {string} what
 * @returns {Buffer}
 */
function bytes(given, what, limit = Infinity) {
  if (typeof given !== 'string' && !types.isUint8Array(given)) {
    throw invalid(`${what} must be a string, a Buffer or a Uint8Array`);
  }
  const copy = Buffer.from(given);
  checkSize(what, copy.length, limit);
  return copy;
}

/** @param {unknown} given */
function key(given) {
  const copy = bytes(given, 'the key', KEY_BYTES_MAX);
  if (copy.length === 0) throw invalid(`the key has 0 bytes, and needs 1 to ${KEY_BYTES_MAX}`);
  return copy;
}

/** @param {unknown} given */
function value(given) {
  return bytes(given, 'the value', VALUE_BYTES_MAX);
}

/**
 * @template T
 * @param {T | undefined} given
 * @param {string} what
 */
function required(given, what) {
  if (given === undefined) throw invalid(`${what} is required`);
  return given;
}

/**
 * @param {unknown} given
 * @param {string} what
 */
function text(given, what) {
  if (given === undefined || typeof given === 'string') return given;
  throw invalid(`${what} must be a string`);
}

/** @param {string | undefined} given */
function tag(given) {
  if (given === undefined || /^[A-Za-z0-9._-]{1,64}$/.test(given)) return given;
  throw invalid('tag must have 1 to 64 ASCII letters, digits, dots, hyphens and underscores');
}

/**
 * Returns a required list as an array.
 * @template T
 * @param {Iterable<T>} given
 * @param {string} what
 */
function list(given, what) {
  take(given, what);
  return itemsOf(given, what);
}

/**
 * Returns the entries of a map field.
 * @param {import('../types').Texts | undefined} given
 * @param {string} what
 */
function texts(given = {}, what) {
  return (types.isMap(given) ? [...given] : Object.entries(given)).map(([name, content]) => ({
    key: text(name, `each name in ${what}`),
    value: text(content, `each value in ${what}`),
  }));
}

/**
 * @param {unknown} given
 * @param {string} what
 */
function integer(given, what, least = 0, most = Number.MAX_SAFE_INTEGER) {
  if (given === undefined) return undefined;
  if (typeof given === 'number' && Number.isInteger(given) && given >= least && given <= most) {
    return given;
  }
  throw invalid(`${what} must be an integer from ${least} to ${most}`);
}

/**
 * Checks a number of 64 bits. A `number` counts only while it is exact.
 * @param {unknown} given
 * @param {string} what
 */
function uint64(given, what, least = 0n) {
  if (given === undefined) return undefined;
  const exact = typeof given === 'number' && Number.isSafeInteger(given) ? BigInt(given) : given;
  if (typeof exact === 'bigint' && exact >= least && exact < 2n ** 64n) return toLong(exact);
  throw invalid(`${what} must be a bigint from ${least} to 2^64 - 1`);
}

/**
 * Checks the required amount of an add.
 * @param {unknown} given
 */
function amount(given) {
  const exact = typeof given === 'number' && Number.isSafeInteger(given) ? BigInt(given) : given;
  if (typeof exact === 'bigint' && exact === BigInt.asIntN(64, exact)) return toLong(exact);
  throw invalid('the amount must be a safe integer, or a bigint from -2^63 to 2^63 - 1');
}

/**
 * Checks a version or an id, for which the API would take 0 as "none".
 * @param {unknown} given
 * @param {string} what
 */
function id(given, what) {
  return uint64(given, what, 1n);
}

/**
 * Rounds a duration up to milliseconds.
 * @param {unknown} given
 * @param {string} what
 */
function duration(given, what) {
  if (given === undefined) return undefined;
  if (typeof given !== 'number' || !(given >= 0)) {
    throw invalid(`${what} must be a number of milliseconds that is not negative`);
  }
  return Math.min(Math.ceil(given), Number.MAX_SAFE_INTEGER);
}

/**
 * Checks a duration for which 0 could be mistaken for "never".
 * @param {unknown} given
 * @param {string} what
 */
function positiveDuration(given, what) {
  if (given === 0) throw invalid(`${what} must be above 0`);
  return duration(given, what);
}

/**
 * @param {unknown} given
 * @param {string} what
 */
function time(given, what) {
  return duration(types.isDate(given) ? given.getTime() : given, what);
}

/** @param {{collection?: string | undefined}} options */
function collection(options) {
  return text(options.collection, 'collection');
}

/** @param {{expiresAfterMs?: number | undefined}} options */
function expiry(options) {
  return positiveDuration(options.expiresAfterMs, 'expiresAfterMs');
}

/** @param {{keepExpiry?: boolean | undefined, lease?: unknown}} options */
function keepExpiry(options) {
  if (!options.keepExpiry) return undefined;
  if (options.lease === undefined) return true;
  throw invalid("keepExpiry also keeps the key's lease; leave it or the lease out");
}

/**
 * Refuses an empty text, which the API would take for "none" [L-33].
 * @param {{idempotencyKey?: string | undefined}} options
 */
function idempotencyKey(options) {
  if (options.idempotencyKey !== '') return text(options.idempotencyKey, 'idempotencyKey');
  throw invalid('idempotencyKey is empty; give it a text, or leave it out');
}

/**
 * Refuses an empty position, which the API would take for "none" [L-44].
 * @param {string | undefined} given
 */
function position(given) {
  if (given !== '') return given;
  throw invalid('after has an empty position; pass one that you have saved, or leave it out');
}

/** @param {{readIndex?: boolean | undefined}} options */
function consistency(options) {
  return options.readIndex ? CONSISTENCY_READ_INDEX : undefined;
}

/** @param {{quorum?: boolean | undefined}} options */
function durability(options) {
  return options.quorum ? DURABILITY_QUORUM : undefined;
}

/** @param {unknown[]} alternatives */
function countGiven(...alternatives) {
  return alternatives.filter((alternative) => alternative !== undefined).length;
}

module.exports = {
  KEY_BYTES_MAX,
  REQUEST_BYTES_MAX,
  amount,
  bytes,
  checkSize,
  collection,
  consistency,
  countGiven,
  durability,
  duration,
  expiry,
  id,
  idempotencyKey,
  integer,
  keepExpiry,
  key,
  list,
  position,
  positiveDuration,
  required,
  tag,
  text,
  texts,
  time,
  uint64,
  value,
};

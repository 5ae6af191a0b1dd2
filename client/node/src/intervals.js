// Arithmetic on keys and intervals. An empty end stands for the end of the collection.
'use strict';

const check = require('./arguments');
const { EMPTY } = require('./wire');

/** @typedef {{collection: string | undefined, start: Buffer, end: Buffer}} Span */

/**
 * Returns the first key above all that begin with `prefix`.
 * @param {Buffer} prefix
 * @returns {Buffer}
 */
function prefixEnd(prefix) {
  const end = Buffer.from(prefix.subarray(0, prefix.findLastIndex((byte) => byte !== 0xff) + 1));
  if (end.length > 0) end[end.length - 1] += 1;
  return end;
}

/**
 * Returns the next possible key, which is empty if there is none.
 * @param {Buffer} key
 */
function keyAfter(key) {
  return key.length < check.KEY_BYTES_MAX ? Buffer.concat([key, Buffer.of(0)]) : prefixEnd(key);
}

/**
 * Returns the keys that meet all fields of an interval.
 * @param {import('../types').Interval} interval
 * @returns {Span}
 */
function spanOf(interval) {
  const [prefix, start, end] = /** @type {const} */ (['prefix', 'start', 'end']).map((name) =>
    interval[name] === undefined ? EMPTY : check.bytes(interval[name], name, check.KEY_BYTES_MAX),
  );
  const ends = [end, prefixEnd(prefix)].filter((bound) => bound.length > 0).sort(Buffer.compare);
  return {
    collection: check.collection(interval),
    start: start.compare(prefix) > 0 ? start : prefix,
    end: ends[0] ?? EMPTY,
  };
}

/**
 * @param {Buffer} key
 * @param {Buffer} end
 */
function isBelow(key, end) {
  return end.length === 0 || key.compare(end) < 0;
}

module.exports = { isBelow, keyAfter, prefixEnd, spanOf };

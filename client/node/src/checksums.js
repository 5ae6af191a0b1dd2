// CRC-32C for objects, and CRC-32 for the partitions of logs.
'use strict';

const ieee = require('crc-32');
const castagnoli = require('crc-32/crc32c');

// A polynomial has its constant term in the highest bit.
const CASTAGNOLI = 0x82f63b78;
const X_TO_THE_8 = 0x00800000;

// A program with only shorter data never loads the addon.
const ADDON_BYTES_MIN = 16 << 10;

/** @param {Uint8Array} data */
function byTables(data, earlier = 0) {
  return castagnoli.buf(data, earlier) >>> 0;
}

/** @type {typeof byTables | undefined} */
let fastest;

/** The optional addon uses the processor's instruction, and takes an eighth of the time. */
function loadFastest() {
  try {
    return require('@node-rs/crc32').crc32c;
  } catch {
    return byTables;
  }
}

/** @param {Uint8Array} data */
function crc32c(data, earlier = 0) {
  if (data.length < ADDON_BYTES_MIN) return byTables(data, earlier);
  fastest ??= loadFastest();
  return fastest(data, earlier);
}

/**
 * Multiplies two polynomials modulo that of CRC-32C.
 * @param {number} left
 * @param {number} right
 */
function multiply(left, right) {
  let product = 0;
  for (let bit = 31, term = right; bit >= 0; bit--) {
    if ((left >>> bit) & 1) product ^= term;
    term = (term >>> 1) ^ (term & 1 ? CASTAGNOLI : 0);
  }
  return product;
}

/**
 * Returns the CRC-32C of two parts from their own, without reading them again.
 * @param {number} first
 * @param {number} second
 * @param {number} secondBytes
 */
function joinCrc32c(first, second, secondBytes) {
  let shifted = first;
  for (let rest = secondBytes, power = X_TO_THE_8; rest > 0; rest >>>= 1) {
    if (rest & 1) shifted = multiply(shifted, power);
    power = multiply(power, power);
  }
  return (shifted ^ second) >>> 0;
}

/**
 * @param {Uint8Array} key
 * @param {number} partitions
 */
function partitionOf(key, partitions) {
  return (ieee.buf(key) >>> 0) % partitions;
}

module.exports = { crc32c, joinCrc32c, partitionOf };

// Atomic adds: their requests and results, and the sums that a transaction computes itself [L-20].
'use strict';

const check = require('./arguments');
const { unmet } = require('./errors');
const { keyRequest } = require('./operations');
const { toBigInt, toLong } = require('./wire');

/** @import * as api from '../types' */
/** @import { Kind } from './operations' */
/** @import { Long, Message } from './wire' */

/** @param {Long} long */
const toSigned = (long) => BigInt.asIntN(64, toBigInt(long));

/** @type {Kind<api.AddResult>} */
const ADD = {
  field: 'add',
  resultOf: ({ sum, version }) => ({
    sum: toSigned(sum),
    version: toBigInt(version),
    early: false,
  }),
};

/**
 * @param {api.Bytes} key
 * @param {bigint | number} amount
 * @param {api.InCollection & api.Expiry} options
 * @returns {Message}
 */
function addRequest(key, amount, options) {
  const request = keyRequest(key, options);
  return { ...request, amount: check.amount(amount), expiresAfterMs: check.expiry(options) };
}

/** @param {bigint} number */
function fitting(number) {
  if (number === BigInt.asIntN(64, number)) return number;
  throw unmet('an add goes beyond the integers of 64 bits; set the key to a number nearer to 0');
}

/**
 * Returns the value of a key after an add.
 * @param {Buffer | null | undefined} value is missing if the key is absent.
 * @param {Message} add
 */
function valueAfter(value, add) {
  const text = value?.toString('latin1') ?? '0';
  if (!/^-?[0-9]+$/.test(text)) {
    throw unmet('an add needs a value that is a decimal integer; set the key to one, or delete it');
  }
  return Buffer.from(String(fitting(fitting(BigInt(text)) + toSigned(add.amount))));
}

/**
 * Joins an earlier Operation and an add, because a commit writes a key once.
 * @param {Message | undefined} earlier
 * @param {Message} add
 * @returns {Message}
 */
function joinAdd(earlier, add) {
  const { collection } = add;
  if (!earlier) return { collection, add };
  if (earlier.add) {
    const amount = toLong(fitting(toSigned(earlier.add.amount) + toSigned(add.amount)));
    return { collection, add: { ...earlier.add, amount } };
  }
  const value = valueAfter(earlier.set?.value, add);
  return { collection, set: { ...(earlier.set ?? add), value } };
}

module.exports = { ADD, addRequest, joinAdd, valueAfter };

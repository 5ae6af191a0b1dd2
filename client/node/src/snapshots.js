// Takes and prolongs snapshots.
'use strict';

const check = require('./arguments');
const { spanOf } = require('./intervals');
const { service, toBigInt } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */

const txn = service('txn', 'TxnService');

/**
 * @param {Caller} caller
 * @param {api.Interval | readonly api.Interval[]} intervals
 * @param {bigint | undefined} version is that of the snapshot to prolong.
 * @param {number | undefined} holdMs
 * @param {Plan} plan
 */
async function holdSnapshot(caller, intervals, version, holdMs, plan) {
  const all = Symbol.iterator in intervals ? check.list(intervals, 'intervals') : [intervals];
  const request = {
    intervals: all.map(spanOf),
    at: check.id(version, 'the version'),
    holdMs: check.positiveDuration(holdMs, 'holdMs'),
  };
  return toBigInt((await caller.call(txn.Snapshot, request, plan)).version);
}

module.exports = { holdSnapshot, txn };

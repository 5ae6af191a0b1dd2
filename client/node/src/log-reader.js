// Reads one partition of a log, over as many streams as it takes [L-11].
'use strict';

const check = require('./arguments');
const { Cursor } = require('./cursor');
const { invalid } = require('./errors');
const { readFields } = require('./operations');
const { follow } = require('./streams');
const { service, toBigInt, toBuffer, toLong, toNumber } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller } from './caller' */
/** @import { Message } from './wire' */

const log = service('log', 'LogService');
const LAST_OFFSET = 2n ** 64n - 1n;

/** @param {api.LogReadOptions} options */
function startOf(options) {
  const start = {
    fromOffset: check.uint64(options.fromOffset, 'fromOffset'),
    fromTimeMs: check.time(options.fromTime, 'fromTime'),
    fromEnd: options.fromEnd ? true : undefined,
    fromGroup: check.text(options.fromGroup, 'fromGroup'),
  };
  if (check.countGiven(...Object.values(start)) > 1) {
    throw invalid('give at most one of fromOffset, fromTime, fromEnd and fromGroup');
  }
  return start;
}

/**
 * @param {Message} response is a ReadResponse or a Delivery.
 * @param {bigint} until A resumed stream goes beyond this if it has skipped trimmed records.
 */
function recordsOf(response, until = LAST_OFFSET) {
  /** @type {api.LogRecord[]} */
  const records = [];
  for (const batch of response.batches) {
    const version = toBigInt(batch.version);
    const timeMs = toNumber(batch.timeMs);
    let offset = toBigInt(batch.firstOffset);
    for (const record of batch.records) {
      if (offset >= until) return records;
      const headers = record.headers.map((/** @type {Message} */ { name, value }) => [
        toBuffer(name),
        toBuffer(value),
      ]);
      const [key, value] = [toBuffer(record.key), toBuffer(record.value)];
      records.push({ offset: offset++, key, value, headers, version, timeMs });
    }
  }
  return records;
}

/**
 * @param {Caller} caller
 * @param {Message} place names the collection, the stream and the partition.
 * @param {api.LogReadOptions} options
 * @returns {Cursor<api.LogRecord>}
 */
function readLog(caller, place, options) {
  const fixed = {
    ...readFields(options),
    ...place,
    follow: Boolean(options.follow),
    skipTrimmed: Boolean(options.skipTrimmed),
  };
  const limit = check.integer(options.limit, 'limit', 1);
  /** @type {Message} */
  let request = { ...fixed, ...startOf(options), limit };
  /** @type {bigint | undefined} */
  let until;
  const records = new Cursor(caller.plan(options), async function* (plan) {
    for await (const response of follow(caller, log.Read, () => request, plan)) {
      const next = toBigInt(response.nextOffset);
      if (until === undefined) {
        until = fixed.follow ? LAST_OFFSET : toBigInt(response.endOffset);
        if (limit !== undefined && next + BigInt(limit) < until) until = next + BigInt(limit);
      }
      // "From the end" must not begin again at another node, which would skip records.
      const history = response.history || request.history;
      if (next < until) {
        request = { ...fixed, fromOffset: toLong(next), limit: toLong(until - next), history };
      }
      yield recordsOf(response, until);
      if (next >= until) return;
    }
  });
  // Without `follow`, a read from the end is empty whenever it begins.
  return options.fromEnd && fixed.follow ? Cursor.begin(records) : records;
}

module.exports = { log, readLog, recordsOf };

// Reads one partition of a log or all of them, over as many streams as it takes [L-11].
'use strict';

const check = require('./arguments');
const { Beginning, unlessLate } = require('./beginning');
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

/** @implements {api.ReadRecord} */
class ReadRecord {
  #history;

  /**
   * @param {api.LogRecord} record
   * @param {string} history
   */
  constructor(record, history) {
    this.partition = record.partition;
    this.offset = record.offset;
    this.key = record.key;
    this.value = record.value;
    this.headers = record.headers;
    this.version = record.version;
    this.timeMs = record.timeMs;
    this.#history = history;
  }

  get position() {
    return `${this.partition}-${this.offset + 1n}-${this.#history}`;
  }
}

/** @param {api.LogReadOptions['after']} after */
function positionsOf(after) {
  if (after === undefined) return undefined;
  const positions = typeof after === 'string' ? [after] : check.list(after, 'after');
  return positions.map(check.position);
}

/** @param {api.LogReadOptions} options */
function startOf(options) {
  const start = {
    fromOffset: check.uint64(options.fromOffset, 'fromOffset'),
    fromTimeMs: check.time(options.fromTime, 'fromTime'),
    fromEnd: options.fromEnd ? true : undefined,
    fromGroup: check.text(options.fromGroup, 'fromGroup'),
    positions: positionsOf(options.after),
  };
  if (check.countGiven(...Object.values(start)) > 1) {
    throw invalid('give at most one of after, fromOffset, fromTime, fromEnd and fromGroup');
  }
  return start;
}

/**
 * @param {Message} response is a ReadResponse or a Delivery.
 * @param {number} partition
 * @param {bigint} until A resumed stream goes beyond this if it has skipped trimmed records.
 */
function recordsOf(response, partition, until = LAST_OFFSET) {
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
      records.push({ partition, offset: offset++, key, value, headers, version, timeMs });
    }
  }
  return records;
}

/** Says how far a read has come in each of its partitions. */
class Places {
  /** @type {Map<number, {next: bigint, end: bigint}>} */
  #places = new Map();
  /** This many partitions have not reached their end. */
  #open = 0;
  #follow;
  #left;

  /**
   * @param {boolean} follow
   * @param {number | undefined} limit
   */
  constructor(follow, limit) {
    this.#follow = follow;
    this.#left = limit === undefined ? undefined : BigInt(limit);
  }

  get begun() {
    return this.#places.size > 0;
  }

  get finished() {
    return this.#left === 0n || this.#open === 0;
  }

  /**
   * Notes the state of a partition, and returns the offset below which its records count.
   * @param {number} partition
   * @param {Message} state is a Place or a ReadResponse. The first one fixes the start and the end.
   */
  advance(partition, { nextOffset, endOffset }) {
    const next = toBigInt(nextOffset);
    const place = this.#places.get(partition);
    if (!place) {
      const end = toBigInt(endOffset);
      this.#places.set(partition, { next, end });
      if (this.#follow || next < end) this.#open++;
      return next;
    }
    let until = this.#follow || next < place.end ? next : place.end;
    if (until <= place.next) return until;
    if (this.#left !== undefined) {
      if (until - place.next > this.#left) until = place.next + this.#left;
      this.#left -= until - place.next;
    }
    place.next = until;
    if (!this.#follow && until === place.end) this.#open--;
    return until;
  }

  /**
   * Returns the fields of a ReadRequest that goes on from here.
   * @param {boolean} all The read names no partition.
   */
  resumption(all) {
    const places = [...this.#places].map(([partition, { next, end }]) => ({
      partition,
      nextOffset: toLong(next),
      endOffset: toLong(end),
    }));
    if (all) return { places, limit: this.#left && toLong(this.#left) };
    const [{ next, end }] = this.#places.values();
    const bounded = !this.#follow && (this.#left === undefined || end - next < this.#left);
    const limit = bounded ? end - next : this.#left;
    return { fromOffset: toLong(next), limit: limit && toLong(limit) };
  }
}

/**
 * @param {Caller} caller
 * @param {Message} place names the collection, the stream and perhaps the partition.
 * @param {api.LogReadOptions} options
 * @returns {api.Beginning<api.ReadRecord>}
 */
function readLog(caller, place, options) {
  const all = place.partition === undefined;
  const fixed = {
    ...readFields(options),
    ...place,
    allPartitions: all || undefined,
    follow: Boolean(options.follow),
    skipTrimmed: Boolean(options.skipTrimmed),
  };
  const limit = check.integer(options.limit, 'limit', 1);
  const first = { ...fixed, ...startOf(options), limit };
  const places = new Places(fixed.follow, limit);
  let history = '';
  // "From the end" must not begin again at another node, which would skip records.
  const request = () => (places.begun ? { ...fixed, ...places.resumption(all), history } : first);
  /** @param {import('./caller').Plan} plan */
  async function* pages(plan) {
    for await (const response of follow(caller, log.Read, request, plan)) {
      history = response.history || history;
      for (const each of response.places) places.advance(each.partition, each);
      const partition = place.partition ?? response.partition;
      const records =
        response.places.length > 0
          ? []
          : recordsOf(response, partition, places.advance(partition, response));
      yield records.map((record) => new ReadRecord(record, history));
      if (places.finished) return;
    }
  }
  const fromEnd = Boolean(options.fromEnd);
  const cursor = new Cursor(caller.plan(options), fromEnd ? unlessLate(pages) : pages);
  return new Beginning(cursor, fromEnd);
}

module.exports = { log, readLog, recordsOf };

// Transactions: a run remembers its reads and writes, and commits if nothing that it has read has
// changed. After a conflict the user's function runs again [L-11].
'use strict';

const { setImmediate: nextTurn } = require('node:timers/promises');
const { addRequest, joinAdd, valueAfter } = require('./adds');
const check = require('./arguments');
const { inScope } = require('./caller');
const { appendsOf, comparisonOf, operationOf, positionOf, sendCommit } = require('./commit');
const { ConflictError, RasputinError, invalid, unmet } = require('./errors');
const { isBelow, keyAfter, spanOf } = require('./intervals');
const { DELETE, SET, keyRequest, kv, setRequest } = require('./operations');
const { Scan } = require('./scan');
const { noting, spend } = require('./spent');
const { Turns } = require('./turns');
const { toBuffer, toLong } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Span } from './intervals' */
/** @import { Message } from './wire' */

// These limits are those of a commit.
const INTERVAL_ROWS_MAX = 1000;
const KEY_BYTES_MAX = 1 << 20;

/** What one run has read and wants to write, as parts of a CommitRequest. */
class Footprint {
  ended = false;
  /**
   * This is set if the transaction was used after its function had returned.
   * @type {RasputinError | undefined}
   */
  lateUse;
  /** @type {Set<Promise<unknown>>} */
  #readsUnderWay = new Set();
  /** @type {Message[]} */
  required = [];
  /** @type {Message[]} */
  reads = [];
  /** @type {Message[]} */
  positions = [];
  /** @type {Map<string, Message>} */
  writes = new Map();
  /** @type {Message[]} */
  appends = [];
  /**
   * The appends have read these iterators, which would give a further run nothing.
   * @type {object[]}
   */
  sources = [];
  /**
   * The next run waits in this queue, if the commit has named one.
   * @type {Buffer | undefined}
   */
  queue;

  /** @param {Buffer | undefined} turn */
  constructor(turn) {
    this.turn = turn;
  }

  /**
   * @template T
   * @param {Promise<T>} read
   */
  track(read) {
    this.#readsUnderWay.add(read);
    return read.finally(() => this.#readsUnderWay.delete(read));
  }

  /**
   * Ends the run. Work that the function has not awaited, as in `forEach(async ...)`, shows once
   * its reads are answered. A commit before that would write only a part of the transaction.
   */
  async end() {
    this.ended = true;
    if (this.#readsUnderWay.size > 0) await Promise.all(this.#readsUnderWay).then(nextTurn);
    if (this.lateUse) throw this.lateUse;
  }

  /** @param {Span} span */
  writesIn({ collection, start, end }) {
    return [...this.writes.values()].filter((write) => {
      const key = keyOf(write);
      return write.collection === collection && key.compare(start) >= 0 && isBelow(key, end);
    });
  }

  /**
   * Notes that a span holds exactly these entries.
   * @param {Span} span
   * @param {api.Entry[]} entries
   */
  protect({ collection, start, end }, entries) {
    for (let first = 0; first === 0 || first < entries.length; first += INTERVAL_ROWS_MAX) {
      const rows = entries
        .slice(first, first + INTERVAL_ROWS_MAX)
        .map(({ key, version }) => ({ key, version: toLong(version) }));
      this.reads.push({
        collection,
        key: first === 0 ? start : entries[first].key,
        interval: { end: entries[first + INTERVAL_ROWS_MAX]?.key ?? end, rows },
      });
    }
  }
}

/** @param {Message} write is an Operation. */
function keyOf(write) {
  return (write.set ?? write.delete ?? write.add).key;
}

/**
 * Returns the rows after some writes, in order. A row keeps its `add`, which may fail.
 * @param {api.Entry[]} stored
 * @param {Message[]} writes
 */
function overlay(stored, writes) {
  /** @type {Map<string, Message>} */
  const rows = new Map(stored.map((entry) => [entry.key.toString('latin1'), entry]));
  for (const write of writes) {
    const key = keyOf(write);
    const name = key.toString('latin1');
    if (write.delete) rows.delete(name);
    else rows.set(name, write.set ?? { key, value: rows.get(name)?.value, add: write.add });
  }
  return [...rows.values()].sort((one, other) => one.key.compare(other.key));
}

/** @param {Message} request */
function placeOf({ collection, key }) {
  return `${collection}\0${key.toString('latin1')}`;
}

/** @implements {api.FullTransaction} */
class Transaction {
  /** @type {Map<string, Promise<Buffer | null>>} */
  #values = new Map();
  #caller;
  #plan;
  #collection;
  #footprint;

  /**
   * @param {Caller} caller
   * @param {Plan} plan
   * @param {string | undefined} collection
   * @param {Footprint} footprint
   */
  constructor(caller, plan, collection, footprint) {
    this.#caller = caller;
    this.#plan = plan;
    this.#collection = collection;
    this.#footprint = footprint;
  }

  /** @type {api.Transaction['get']} */
  async get(key, options = {}) {
    const request = this.#inCollection(keyRequest(key, options));
    const place = placeOf(request);
    const own = this.#footprint.writes.get(place);
    if (own && !own.add) return own.set ? Buffer.from(own.set.value) : null;
    if (!this.#values.has(place)) {
      this.#values.set(place, this.#footprint.track(this.#read(request)));
    }
    const value = await this.#values.get(place);
    if (own) return valueAfter(value, own.add);
    return value ? Buffer.from(value) : null;
  }

  /** @param {Message} request */
  async #read(request) {
    const { found, version, value } = await this.#caller
      .call(kv.Get, request, this.#plan)
      .catch((error) => {
        this.#values.delete(placeOf(request));
        throw error;
      });
    this.#footprint.reads.push({ ...request, ...(found ? { version } : { absent: true }) });
    return found ? toBuffer(value) : null;
  }

  /** @type {api.Transaction['scan']} */
  async scan(options = {}) {
    const span = this.#inCollection(spanOf(options));
    const limit = check.integer(options.limit, 'limit', 1);
    check.without(options, ['reverse'], 'a transaction scans in ascending order');
    if (!isBelow(span.start, span.end)) return [];
    const own = this.#footprint.writesIn(span);
    const deletions = own.filter((write) => write.delete).length;
    const stored = await this.#footprint.track(this.#scanStored(span, limit && limit + deletions));
    const rows = overlay(stored, own).slice(0, limit);
    // What lies behind the last row of a full result has no effect on it, and may change.
    const end = rows.length === limit ? keyAfter(rows[limit - 1].key) : span.end;
    this.#footprint.protect(
      { ...span, end },
      stored.filter(({ key }) => isBelow(key, end)),
    );
    return rows.map(({ key, value, add }) => ({
      key: Buffer.from(key),
      value: add ? valueAfter(value, add) : Buffer.from(value),
    }));
  }

  /**
   * @param {Span} span
   * @param {number | undefined} limit
   * @returns {Promise<api.Entry[]>}
   */
  async #scanStored(span, limit) {
    const entries = [];
    let keyBytes = 0;
    for await (const entry of new Scan(this.#caller, { ...span, limit }, this.#plan)) {
      entries.push(entry);
      keyBytes += entry.key.length;
      if (keyBytes > KEY_BYTES_MAX) {
        throw invalid(
          `the scan has more than ${KEY_BYTES_MAX} bytes of keys, which a commit cannot compare; ` +
            'give it a limit, or read a snapshot',
        );
      }
    }
    return entries;
  }

  /** @type {api.Transaction['set']} */
  set(key, value, options = {}) {
    const request = this.#inCollection(setRequest(key, value, options));
    this.#footprint.writes.set(placeOf(request), operationOf({ kind: SET, request }));
  }

  /** @type {api.Transaction['delete']} */
  delete(key, options = {}) {
    const request = this.#inCollection(keyRequest(key, options));
    this.#footprint.writes.set(placeOf(request), operationOf({ kind: DELETE, request }));
  }

  /** @type {api.FullTransaction['add']} */
  add(key, amount, options = {}) {
    const request = this.#inCollection(addRequest(key, amount, options));
    const { writes } = this.#footprint;
    writes.set(placeOf(request), joinAdd(writes.get(placeOf(request)), request));
  }

  /** @type {api.FullTransaction['append']} */
  append(collection, stream, records, options = {}) {
    check.options(options);
    const given = { ...options, collection, stream, records };
    for (const append of noting(this.#footprint.sources, () => appendsOf(given))) {
      this.#footprint.appends.push(this.#inCollection(append));
    }
  }

  /** @type {api.Transaction['require']} */
  require(condition) {
    this.#footprint.required.push(this.#inCollection(comparisonOf(condition)));
  }

  /** @type {api.Transaction['setPosition']} */
  setPosition(position) {
    this.#footprint.positions.push(this.#inCollection(positionOf(position)));
  }

  /**
   * Gives a request the one name of its collection, and refuses it if the run is over.
   * @template {Message} T
   * @param {T} request
   */
  #inCollection(request) {
    if (this.#footprint.ended) {
      const message = 'the function of this transaction has returned; await all its work within it';
      this.#footprint.lateUse = unmet(message);
      throw this.#footprint.lateUse;
    }
    return { ...request, collection: (request.collection ?? this.#collection) || 'default' };
  }
}

/**
 * Returns false if the reads are out of date.
 * @param {Caller} caller
 * @param {Footprint} footprint
 * @param {Plan} plan
 */
async function commitRun(caller, footprint, plan) {
  const { required, reads, writes, positions, appends, turn } = footprint;
  const comparisons = [...required, ...reads];
  if (comparisons.length + writes.size + positions.length + appends.length === 0) return true;
  const request = { comparisons, operations: [...writes.values()], positions, appends, turn };
  const { success, failedComparison, queue } = await sendCommit(caller, request, plan);
  if (success) return true;
  if (failedComparison < required.length) {
    throw unmet(`required condition ${failedComparison + 1} does not hold, so nothing was written`);
  }
  if (positions.length > 0 && failedComparison >= comparisons.length) {
    throw unmet('the claim or the position of a partition has changed, so nothing was written');
  }
  footprint.queue = queue;
  return false;
}

/**
 * Says whether the error of a function may come from reads that never were one state.
 * @param {Caller} caller
 * @param {Footprint} footprint
 * @param {Plan} plan
 * @param {unknown} error
 */
async function isOutOfDate(caller, { reads, turn }, plan, error) {
  if (reads.length === 0 || (error instanceof RasputinError && error.outcomeUnknown)) return false;
  try {
    return !(await sendCommit(caller, { comparisons: [...reads], turn }, plan)).success;
  } catch (unchecked) {
    if (error instanceof RasputinError) return false;
    throw unchecked;
  }
}

/**
 * @template T
 * @param {Caller} caller
 * @param {api.TransactionBody<T>} body
 * @param {api.TransactionOptions} options
 * @returns {Promise<T>}
 */
function runTransaction(caller, body, options) {
  if (typeof body !== 'function') throw invalid('a transaction needs a function');
  const collection = check.collection(options);
  return inScope(caller.plan(options), async (plan) => {
    const queuedMs = caller.plan(options, caller.deliveryMs).timeoutMs;
    const turns = new Turns(caller, plan, queuedMs);
    const committing = { ...plan, queuedDeadline: performance.now() + queuedMs };
    /** @type {Buffer | undefined} */
    let turn;
    for (;;) {
      const footprint = new Footprint(turn);
      try {
        const result = await plan.scope.race(
          body(new Transaction(caller, plan, collection, footprint)),
        );
        await footprint.end();
        if (await commitRun(caller, footprint, committing)) return result;
        spend(footprint.sources);
      } catch (error) {
        const inBody = !footprint.ended;
        footprint.ended = true;
        spend(footprint.sources);
        const again =
          error instanceof ConflictError ||
          (inBody && (await isOutOfDate(caller, footprint, committing, error)));
        if (!again) throw error;
      }
      turn = await turns.next(footprint.queue);
    }
  });
}

module.exports = { runTransaction };

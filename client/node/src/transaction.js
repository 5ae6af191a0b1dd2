// One run of a transaction, as its function sees it. The run remembers its reads and its writes,
// which take effect only at the commit [L-11].
'use strict';

const { setImmediate: nextIteration } = require('node:timers/promises');
const { addRequest, joinAdd, valueAfter } = require('./adds');
const check = require('./arguments');
const { appendsOf, comparisonOf, noteGiven, operationOf, positionOf } = require('./commit');
const { ignore, invalid, unmet } = require('./errors');
const { guard } = require('./guard');
const { isBelow, keyAfter, spanOf } = require('./intervals');
const { DELETE, SET, keyRequest, setRequest } = require('./operations');
const { Pager } = require('./scan');
const { noting } = require('./spent');
const { toLong } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { RasputinError } from './errors' */
/** @import { HeldSnapshot } from './held-snapshot' */
/** @import { Span } from './intervals' */
/** @import { RunReads } from './run-reads' */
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
  positions = [];
  /** @type {Map<string, Message>} */
  writes = new Map();
  /** @type {Message[]} */
  appends = [];
  /**
   * The run has read these iterators, which would give a further run nothing.
   * @type {object[]}
   */
  sources = [];

  /**
   * @param {RunReads} reads
   * @param {HeldSnapshot | undefined} snapshot takes their place in a read-only transaction.
   */
  constructor(reads, snapshot) {
    this.reads = reads;
    this.snapshot = snapshot;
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
    if (this.#readsUnderWay.size > 0) await Promise.all(this.#readsUnderWay).then(nextIteration);
    if (this.lateUse) throw this.lateUse;
  }

  /** @param {Span} span */
  writesIn({ collection, start, end }) {
    return [...this.writes.values()].filter((write) => {
      const key = keyOf(write);
      return write.collection === collection && key.compare(start) >= 0 && isBelow(key, end);
    });
  }
}

/**
 * Returns comparisons that hold while a span has exactly these entries.
 * @param {Span} span
 * @param {api.PartialEntry[]} entries
 */
function comparisonsOf({ collection, start, end }, entries) {
  const parts = [];
  for (let first = 0; first === 0 || first < entries.length; first += INTERVAL_ROWS_MAX) {
    const rows = entries
      .slice(first, first + INTERVAL_ROWS_MAX)
      .map(({ key, version }) => ({ key, version: toLong(version) }));
    parts.push({
      collection,
      key: first === 0 ? start : entries[first].key,
      interval: { end: entries[first + INTERVAL_ROWS_MAX]?.key ?? end, rows },
    });
  }
  return parts;
}

/**
 * Joins an earlier Operation and a set, which may keep the expiry that the former has left [L-34].
 * @param {Message | undefined} earlier
 * @param {Message} set
 */
function joinSet(earlier, set) {
  if (!earlier || !set.keepExpiry) return set;
  if (earlier.set) return { ...earlier.set, value: set.value };
  if (earlier.add) return { ...set, expiresAfterMs: earlier.add.expiresAfterMs };
  return { ...set, keepExpiry: undefined };
}

/** @param {Message} write is an Operation. */
function keyOf(write) {
  return (write.set ?? write.delete ?? write.add).key;
}

/**
 * Returns the rows after some writes, in order. A row keeps its `add`, which may fail.
 * @param {api.PartialEntry[]} stored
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
  get(key, options = {}) {
    return this.#lenient(this.#get(key, options));
  }

  /** @type {api.Transaction['get']} */
  async #get(key, options = {}) {
    const request = this.#inCollection(keyRequest(key, options));
    const { snapshot } = this.#footprint;
    if (snapshot) return this.#footprint.track(snapshot.get(request));
    return (await this.#getPresent([request], true))[0];
  }

  /** @type {api.FullTransaction['getMany']} */
  getMany(keys, options = {}) {
    return this.#lenient(this.#getMany(keys, options));
  }

  /** @type {api.FullTransaction['getMany']} */
  async #getMany(keys, options = {}) {
    const { snapshot, sources } = this.#footprint;
    const { collection } = this.#inCollection({ collection: check.collection(options) });
    const all = noting(sources, () => check.list(keys, 'the keys'));
    const requests = all.map((key) => keyRequest(key, { collection }));
    if (snapshot) return this.#footprint.track(snapshot.getMany(requests));
    return this.#getPresent(requests, false);
  }

  /**
   * Reads the keys that the run has neither read nor replaced, and gives the values of all.
   * @param {Message[]} requests
   * @param {boolean} single
   */
  async #getPresent(requests, single) {
    const places = requests.map(placeOf);
    const own = places.map((place) => this.#footprint.writes.get(place));
    const isReplaced = own.map((write) => write && !write.add);
    /** @type {Map<string, Message>} */
    const unread = new Map();
    for (const [index, place] of places.entries()) {
      if (!isReplaced[index] && !this.#values.has(place)) unread.set(place, requests[index]);
    }
    if (unread.size > 0) this.#read(unread, single);
    const values = await Promise.all(
      places.map((place, index) =>
        isReplaced[index] ? own[index]?.set?.value : this.#values.get(place),
      ),
    );
    return values.map((value, index) => {
      const add = own[index]?.add;
      if (add) return valueAfter(value, add);
      return value ? Buffer.from(value) : null;
    });
  }

  /**
   * @param {Map<string, Message>} requests are found by their places.
   * @param {boolean} single
   */
  #read(requests, single) {
    const places = [...requests.keys()];
    const read = this.#footprint.reads.get([...requests.values()], single).catch((error) => {
      for (const place of places) this.#values.delete(place);
      throw error;
    });
    const tracked = this.#footprint.track(read);
    for (const [index, place] of places.entries()) {
      const value = tracked.then((values) => values[index]);
      this.#values.set(place, value);
    }
  }

  /** @type {api.Transaction['scan']} */
  scan(options = {}) {
    return this.#lenient(this.#scan(options));
  }

  /** @type {api.Transaction['scan']} */
  async #scan(options = {}) {
    const span = this.#inCollection(spanOf(options));
    const limit = check.integer(options.limit, 'limit', 1);
    if (!isBelow(span.start, span.end)) return [];
    const { snapshot } = this.#footprint;
    const reverse = Boolean(options.reverse);
    return this.#footprint.track(
      snapshot?.scan(span, limit, reverse) ?? this.#scanPresent(span, limit, reverse),
    );
  }

  /**
   * @param {Span} span
   * @param {number | undefined} limit
   * @param {boolean} reverse
   */
  async #scanPresent(span, limit, reverse) {
    const own = this.#footprint.writesIn(span);
    const deletions = own.filter((write) => write.delete).length;
    const pager = new Pager(this.#caller, {
      ...span,
      limit: limit && limit + deletions,
      reverse,
      eachPage: true,
    });
    const stored = await this.#drain(pager);
    if (reverse) stored.reverse();
    const ascending = overlay(stored, own);
    const rows = (reverse ? ascending.reverse() : ascending).slice(0, limit);
    // What lies behind the last row of a full result has no effect on it, and may change.
    const part = { ...span };
    if (rows.length === limit && reverse) part.start = rows[limit - 1].key;
    else if (rows.length === limit) part.end = keyAfter(rows[limit - 1].key);
    const seen = stored.filter(({ key }) => key.compare(part.start) >= 0 && isBelow(key, part.end));
    await this.#footprint.reads.addScan(comparisonsOf(part, seen), pager.ofOneInstant);
    return rows.map(({ key, value, add }) => ({
      key: Buffer.from(key),
      value: add ? valueAfter(value, add) : Buffer.from(value),
    }));
  }

  /** @param {Pager} pager */
  async #drain(pager) {
    const entries = [];
    let keyBytes = 0;
    for await (const page of pager.pages(this.#plan)) {
      entries.push(...page);
      for (const { key } of page) keyBytes += key.length;
      if (keyBytes > KEY_BYTES_MAX) {
        throw invalid(
          `the scan has more than ${KEY_BYTES_MAX} bytes of keys, which a commit cannot compare; ` +
            'give it a limit, or use the option readOnly',
        );
      }
    }
    return entries;
  }

  /**
   * A conflict rejects all reads that are under way, but the function may await only the first.
   * The others must not end the process as unhandled rejections.
   * @template T
   * @param {Promise<T>} read
   */
  #lenient(read) {
    /** @type {Promise<T>} */
    const given = read.catch((error) => {
      if (this.#footprint.reads.lost) given.catch(ignore);
      throw error;
    });
    return given;
  }

  /** @type {api.Transaction['set']} */
  set(key, value, options = {}) {
    const set = this.#change(setRequest(key, value, options));
    const { writes } = this.#footprint;
    const request = joinSet(writes.get(placeOf(set)), set);
    writes.set(placeOf(set), operationOf({ kind: SET, request }));
  }

  /** @type {api.Transaction['delete']} */
  delete(key, options = {}) {
    const request = this.#change(keyRequest(key, options));
    this.#footprint.writes.set(placeOf(request), operationOf({ kind: DELETE, request }));
  }

  /** @type {api.FullTransaction['add']} */
  add(key, amount, options = {}) {
    const request = this.#change(addRequest(key, amount, options));
    const { writes } = this.#footprint;
    writes.set(placeOf(request), joinAdd(writes.get(placeOf(request)), request));
  }

  /** @type {api.FullTransaction['append']} */
  append(collection, stream, records, options = {}) {
    const given = { ...options, collection, stream, records };
    for (const append of noting(this.#footprint.sources, () => appendsOf(given))) {
      this.#footprint.appends.push(this.#change(append));
    }
  }

  /** @type {api.Transaction['require']} */
  require(condition) {
    this.#footprint.required.push(this.#change(comparisonOf(condition)));
  }

  /** @type {api.Transaction['setPosition']} */
  setPosition(position) {
    noteGiven(this.#caller, [position]);
    this.#footprint.positions.push(this.#change(positionOf(position)));
  }

  /**
   * Does what #inCollection does, for a part of the commit.
   * @template {Message} T
   * @param {T} request
   */
  #change(request) {
    if (!this.#footprint.snapshot) return this.#inCollection(request);
    throw unmet(
      'a read-only transaction takes no writes, appends, positions or conditions; run it without ' +
        'the option readOnly',
    );
  }

  /**
   * Gives a request the one name of its collection, and refuses it if the run is over.
   * @template {Message} T
   * @param {T} request
   */
  #inCollection(request) {
    if (this.#footprint.reads.lost) throw this.#footprint.reads.lost;
    if (this.#footprint.ended) {
      const message = 'the function of this transaction has returned; await all its work within it';
      this.#footprint.lateUse = unmet(message);
      throw this.#footprint.lateUse;
    }
    return { ...request, collection: (request.collection ?? this.#collection) || 'default' };
  }
}

guard(Transaction, 'FullTransaction');

module.exports = { Footprint, Transaction };

// Scans: each page is a call of its own, and the next is fetched while the user reads [L-8].
'use strict';

const check = require('./arguments');
const { Batch } = require('./batch');
const { inScope } = require('./caller');
const { Cursor } = require('./cursor');
const { ignore, invalid } = require('./errors');
const { isBelow, keyAfter, spanOf } = require('./intervals');
const { entryOf, kv, readFields } = require('./operations');
const { holdSnapshot } = require('./snapshots');
const { collect } = require('./streams');
const { EMPTY, toBuffer, toLong } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

const PAGE_ROWS_MAX = 1000;
const PAGE_BYTES_MAX = 4 << 20;
const HOLD_MS = 600_000;
const PROLONG_AFTER_MS = 60_000;

/**
 * Says whether the resume key of a response leaves less to read than the request asks for.
 * @param {Message} response
 * @param {Message} request
 */
function advances(response, { start, end, reverse }) {
  const key = toBuffer(response.resumeKey);
  return reverse ? key.length > 0 && isBelow(key, end) : start.compare(key) < 0;
}

/**
 * A response without rows has some weight if it takes the scan further.
 * @param {Message} response
 * @param {Message} request
 */
function weightOf(response, request) {
  let bytes = advances(response, request) ? 1 : 0;
  for (const row of response.rows) bytes += row.key.length + row.value.length;
  return bytes;
}

/** The position of one scan. */
class Pager {
  /** One response has covered all that an ascending scan has read. */
  ofOneInstant = false;
  #answered = false;
  #heldAt = -Infinity;
  #finished;
  #caller;
  #span;
  #request;
  #left;
  #pageSize;
  #snapshot;

  /**
   * @param {Caller} caller
   * @param {api.ScanOptions} options
   */
  constructor(caller, options) {
    this.#caller = caller;
    this.#span = spanOf(options);
    this.#request = Object.assign(readFields(options), this.#span, {
      reverse: options.reverse ? true : undefined,
      keysOnly: options.keysOnly ? true : undefined,
    });
    this.#left = check.integer(options.limit, 'limit', 1) ?? Infinity;
    this.#pageSize = Math.min(
      check.integer(options.pageSize, 'pageSize', 1) ?? Infinity,
      PAGE_ROWS_MAX,
    );
    this.#snapshot = Boolean(options.snapshot);
    this.#finished = !isBelow(this.#span.start, this.#span.end);
    this.version = options.at === undefined ? undefined : BigInt(options.at);
    if (this.#snapshot && (options.at || options.stalenessMs || options.atLeastVersion)) {
      throw invalid('snapshot excludes at, stalenessMs and atLeastVersion');
    }
    // A snapshot includes all earlier writes anyway, and `at` excludes a read index.
    if (this.#snapshot) this.#request.consistency = undefined;
  }

  /** @param {Plan} plan */
  async *pages(plan) {
    for (let next = this.#finished ? undefined : this.#fetch(plan); next; ) {
      const page = await next;
      next = this.#finished ? undefined : this.#fetch(plan);
      next?.catch(ignore);
      yield page;
    }
  }

  /** @param {Plan} plan */
  async #fetch(plan) {
    const request = this.#request;
    if (this.#snapshot && performance.now() - this.#heldAt >= PROLONG_AFTER_MS) {
      this.#heldAt = performance.now();
      this.version = await holdSnapshot(this.#caller, this.#span, this.version, HOLD_MS, plan);
      request.at = toLong(this.version);
    }
    const limit = Math.min(this.#left, this.#pageSize);
    const { responses, complete } = await collect(
      this.#caller,
      kv.Scan,
      { ...request, limit },
      plan,
      (response) => weightOf(response, request),
      PAGE_BYTES_MAX,
    );
    /** @type {api.PartialEntry[]} */
    const page = [];
    for (const response of responses) {
      // A node sends no response for an empty range, so even the only one may cover just a part.
      const start = toBuffer(response.covered?.start ?? EMPTY);
      this.ofOneInstant = !this.#answered && start.equals(request.start);
      this.#answered = true;
      for (const row of response.rows) page.push(entryOf(row, row.key));
    }
    if (request.keysOnly) for (const entry of page) entry.value = undefined;
    this.#left -= page.length;
    this.#finished = this.#left <= 0 || (complete && page.length < limit);
    if (!this.#finished) {
      const last = responses[responses.length - 1];
      const bound = request.reverse ? 'end' : 'start';
      const key = page.at(-1)?.key;
      if (key) request[bound] = request.reverse ? Buffer.from(key) : keyAfter(key);
      if (last.rows.length === 0 && advances(last, request)) request[bound] = last.resumeKey;
      this.#finished = request[bound].length === 0 || !isBelow(request.start, request.end);
    }
    return page;
  }
}

/**
 * @extends {Cursor<any>}
 * @implements {api.Scan<any>}
 */
class Scan extends Cursor {
  #pager;

  /**
   * @param {Caller} caller
   * @param {api.ScanOptions} options
   * @param {Plan} plan
   */
  constructor(caller, options, plan) {
    const pager = new Pager(caller, options);
    super(plan, (scoped) => pager.pages(scoped));
    this.#pager = pager;
  }

  get version() {
    return this.#pager.version;
  }
}

/**
 * @param {Caller} caller
 * @param {api.CountOptions} options
 */
function countKeys(caller, options) {
  return inScope(caller.plan(options), async (plan) => {
    const pager = new Pager(caller, { ...options, keysOnly: true });
    let count = 0;
    for await (const page of pager.pages(plan)) count += page.length;
    return count;
  });
}

/**
 * Deletes each page of keys with one batch, and returns how many were still there.
 * @param {Caller} caller
 * @param {api.Interval & api.CallOptions} options
 */
function deleteInterval(caller, options) {
  const span = spanOf(options);
  check.without(options, ['limit', 'at'], 'scan the keys, and delete them in a batch');
  if (span.start.length + span.end.length === 0) {
    throw invalid('give a prefix, a start or an end; to delete all keys, drop their collection');
  }
  return inScope(caller.plan(options), async (plan) => {
    let count = 0;
    for await (const page of new Pager(caller, { ...span, keysOnly: true }).pages(plan)) {
      const batch = new Batch(page.map(({ key }) => ({ type: 'delete', key })));
      const errors = [];
      for (const outcome of await batch.run(caller, options)) {
        if (outcome.status === 'rejected') errors.push(outcome.reason);
        else if (/** @type {api.DeleteResult} */ (outcome.value).found) count++;
      }
      if (errors.length > 0) throw errors.find((error) => error.outcomeUnknown) ?? errors[0];
    }
    return count;
  });
}

module.exports = { Pager, Scan, countKeys, deleteInterval };

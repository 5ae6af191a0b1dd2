// Scans: each page is a call of its own, and the next is fetched while the user reads [L-8].
'use strict';

const check = require('./arguments');
const { Cursor } = require('./cursor');
const { ignore, invalid } = require('./errors');
const { isBelow, keyAfter, spanOf } = require('./intervals');
const { entryOf, kv, readFields } = require('./operations');
const { holdSnapshot } = require('./snapshots');
const { collect } = require('./streams');
const { toBuffer, toLong } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

const PAGE_ROWS_MAX = 1000;
const PAGE_BYTES_MAX = 4 << 20;
const HOLD_MS = 600_000;
const PROLONG_AFTER_MS = 60_000;

/**
 * A response without rows has some weight if it takes the scan beyond `start`.
 * @param {Message} response
 * @param {Buffer} start
 */
function weightOf(response, start) {
  let bytes = start.compare(toBuffer(response.resumeKey)) < 0 ? 1 : 0;
  for (const row of response.rows) bytes += row.key.length + row.value.length;
  return bytes;
}

/** The position of one scan. */
class Pager {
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
      (response) => weightOf(response, request.start),
      PAGE_BYTES_MAX,
    );
    /** @type {api.PartialEntry[]} */
    const page = [];
    for (const response of responses) {
      for (const row of response.rows) page.push(entryOf(row, row.key));
    }
    if (request.keysOnly) for (const entry of page) entry.value = undefined;
    this.#left -= page.length;
    this.#finished = this.#left <= 0 || (complete && page.length < limit);
    if (!this.#finished) {
      const last = responses[responses.length - 1];
      const behind = page.length === 0 ? request.start : keyAfter(page[page.length - 1].key);
      const passed = last.rows.length === 0 && behind.compare(toBuffer(last.resumeKey)) < 0;
      request.start = passed ? toBuffer(last.resumeKey) : behind;
      this.#finished = request.start.length === 0 || !isBelow(request.start, request.end);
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

module.exports = { Scan };

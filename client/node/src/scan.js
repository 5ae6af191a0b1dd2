// Scans: each is one stream, and goes on at the same version if that breaks [L-8].
'use strict';

const check = require('./arguments');
const { encode, inScope } = require('./caller');
const { Cursor } = require('./cursor');
const { RasputinError, UPGRADE_ADVICE, ignore, invalid, unmet, withAddition } = require('./errors');
const { Failure } = require('./failure');
const { isBelow, keyAfter, spanOf } = require('./intervals');
const { entryOf, kv, readFields } = require('./operations');
const { ResponseStream } = require('./response-stream');
const { EMPTY, toBuffer, toLong, toNumber, toOptional } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

const PAGE_ROWS_MAX = 1000;
const LAST_WAIT_MS = 100;

/**
 * Says whether the resume key of a response leaves less to read than the request asks for.
 * @param {Message} response
 * @param {Message} request
 */
function advances(response, { start, end, reverse }) {
  const key = toBuffer(response.resumeKey);
  return reverse ? key.length > 0 && isBelow(key, end) : start.compare(key) < 0;
}

/** The position of one scan. */
class Pager {
  /** One response has covered all that an ascending scan has read. */
  ofOneInstant = false;
  /** The responses of a count have stood for this many keys. */
  counted = 0;
  #answered = false;
  #finished;
  #ofOneMoment;
  #caller;
  #request;
  #left;

  /**
   * @param {Caller} caller
   * @param {api.ScanOptions} options
   * @param {boolean} countOnly
   */
  constructor(caller, options, countOnly = false) {
    const { at, eachPage, snapshot, stalenessMs } = options;
    if ([at, eachPage, snapshot, stalenessMs].filter(Boolean).length > 1) {
      throw invalid('give at most one of at, stalenessMs, snapshot and eachPage');
    }
    const pageSize = check.integer(options.pageSize, 'pageSize', 1);
    this.#caller = caller;
    /** @type {Message} */
    this.#request = Object.assign(readFields(options), spanOf(options), {
      reverse: options.reverse || undefined,
      keysOnly: options.keysOnly || undefined,
      countOnly: countOnly || undefined,
      snapshot: snapshot || undefined,
      eachPage: eachPage || undefined,
      pageRowsMax: pageSize && Math.min(pageSize, PAGE_ROWS_MAX),
    });
    // A snapshot includes all earlier writes anyway.
    if (snapshot) this.#request.consistency = undefined;
    this.#left = check.integer(options.limit, 'limit', 1) ?? Infinity;
    this.#finished = !isBelow(this.#request.start, this.#request.end);
    this.#ofOneMoment = !eachPage && !stalenessMs;
    this.version = at === undefined ? undefined : BigInt(at);
  }

  /** @param {Plan} plan has no signal of its own. */
  async *pages(plan) {
    const silenceMs = Math.min(plan.attemptMs, plan.timeoutMs);
    for (let { timeoutMs } = plan; !this.#finished; ) {
      const { stream, first } = await this.#open({ ...plan, timeoutMs });
      let askedAt = 0;
      try {
        yield first;
        while (!this.#finished) {
          askedAt = performance.now();
          yield this.#take(await stream.read(silenceMs)) ?? [];
        }
        // The end of the call is on its way, and a cancellation would count as a failure there.
        await stream.read(Math.min(silenceMs, LAST_WAIT_MS)).catch(ignore);
      } catch (failure) {
        if (!(failure instanceof Failure)) throw failure;
        this.#caller.cluster.note(stream.route, failure);
        timeoutMs = askedAt + plan.timeoutMs - performance.now();
        if (timeoutMs <= 0 || failure.verdict.repeat === 'no') throw failure.toError(false);
        this.#caller.journal.log('debug', `resuming a scan that broke: ${failure.message}`);
      } finally {
        stream.close();
      }
    }
  }

  /**
   * Finds a node that takes the scan further. One that always breaks before that uses up the time.
   * @param {Plan} plan
   */
  #open(plan) {
    return this.#caller.run({ ...plan, lasting: true, queues: true }, async (route, ms, scope) => {
      const limit = this.#left === Infinity || this.#request.countOnly ? undefined : this.#left;
      const bytes = encode(kv.Scan, { ...this.#request, limit });
      const stream = new ResponseStream(route, kv.Scan, bytes, Infinity, scope);
      try {
        for (;;) {
          const first = this.#take(await stream.read(ms));
          if (first) return { stream, first };
        }
      } catch (error) {
        stream.close();
        throw error;
      }
    });
  }

  /**
   * Moves behind a response, and returns its entries unless the scan has come no further.
   * @param {Message | undefined} response is missing at the end of the stream.
   */
  #take(response) {
    if (!response) {
      this.#finished = true;
      return [];
    }
    const request = this.#request;
    if (this.#ofOneMoment) this.#keepVersion(toOptional(response.readVersion));
    // A node sends no response for an empty range, so even the only one may cover just a part.
    const start = toBuffer(response.covered?.start ?? EMPTY);
    this.ofOneInstant = !this.#answered && !request.reverse && start.equals(request.start);
    this.#answered = true;
    /** @type {api.PartialEntry[]} */
    const page = response.rows.map((/** @type {Message} */ row) => entryOf(row, row.key));
    if (request.keysOnly) for (const entry of page) entry.value = undefined;
    const count = Math.min(toNumber(response.count), this.#left);
    this.counted += count;
    this.#left -= page.length + count;
    this.#finished = this.#left <= 0 || !response.more;
    if (this.#finished) return page;
    const bound = request.reverse ? 'end' : 'start';
    const key = page.at(-1)?.key;
    if (key) request[bound] = request.reverse ? Buffer.from(key) : keyAfter(key);
    else if (advances(response, request)) request[bound] = response.resumeKey;
    else return undefined;
    this.#finished = request[bound].length === 0 || !isBelow(request.start, request.end);
    return page;
  }

  /** @param {bigint | undefined} version is that of a response. */
  #keepVersion(version) {
    if (version === undefined || version === this.version) return;
    if (this.version !== undefined) {
      throw unmet(`${UPGRADE_ADVICE}: the node shows the pages of a scan at different moments`);
    }
    this.version = version;
    const replaced = { snapshot: undefined, atLeastVersion: undefined, consistency: undefined };
    Object.assign(this.#request, replaced, { at: toLong(version) });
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
    const pager = new Pager(caller, options, true);
    for await (const _empty of pager.pages(plan));
    return pager.counted;
  });
}

/**
 * Takes the steps of a deletion, and returns how many keys they have removed [L-43].
 * @param {Caller} caller
 * @param {api.Interval & api.CallOptions} options
 */
function deleteInterval(caller, options) {
  const span = spanOf(options);
  if (span.start.length + span.end.length === 0) {
    throw invalid('give a prefix, a start or an end; to delete all keys, drop their collection');
  }
  for (const name of /** @type {const} */ (['prefix', 'end'])) {
    if (options[name]?.length === 0) {
      throw invalid(`an empty ${name} would not limit the deletion; to have none, leave it out`);
    }
  }
  return inScope(caller.plan(options), async (plan) => {
    if (!isBelow(span.start, span.end)) return 0;
    let count = 0;
    /** @type {Buffer} */
    let continuation = EMPTY;
    do {
      // The first step only chooses a version.
      const write = continuation.length > 0;
      const request = { ...span, continuation, requestId: caller.ids.begin() };
      try {
        const response = await caller.call(kv.DeleteInterval, request, { ...plan, write });
        count += toNumber(response.deleted);
        continuation = toBuffer(response.continuation);
      } catch (error) {
        if (!write || !(error instanceof RasputinError)) throw error;
        throw withAddition(error, '; some keys may be gone, and a new call removes the others');
      } finally {
        request.requestId.end();
      }
    } while (continuation.length > 0);
    return count;
  });
}

module.exports = { Pager, Scan, countKeys, deleteInterval };

// Watches, and waiting for a change [L-11].
'use strict';

const check = require('./arguments');
const { inScope } = require('./caller');
const { Cursor } = require('./cursor');
const { invalid } = require('./errors');
const { Failure } = require('./failure');
const { spanOf } = require('./intervals');
const { GET, keyRequest, kv } = require('./operations');
const { service, toBigInt, toLong, toOptional } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

const changes = service('change', 'ChangeService');

// A node needs about so long to answer a watch without a change.
const WATCH_MIN_MS = 100;
// The answer of a far node may miss a call that is shorter than this [L-13].
const FAR_WATCH_MS = 1000;

/**
 * Asks nodes until one reports a change, or `waitMs` is over.
 * @param {Caller} caller
 * @param {Message} place holds the fields of a WatchRequest that name the keys.
 * @param {bigint} from is 0 for "from now on".
 * @param {number} waitMs
 * @param {Plan} plan has no signal of its own.
 * @returns {Promise<api.WaitResult>}
 */
async function awaitChange(caller, place, from, waitMs, plan) {
  const until = performance.now() + waitMs;
  let after = from;
  /** @type {string | undefined} */
  let history;
  let leastMs = WATCH_MIN_MS;
  let answered = false;
  /** @type {import('./caller').Attempt<boolean>} */
  const attempt = async ({ link, credentials }, most, scope) => {
    const request = changes.Watch.encode({ ...place, after: toLong(after), history });
    const ms = Math.min(most, Math.max(until - performance.now(), leastMs));
    // "From now on" must not begin again after a failure, which could hide a change.
    after ||= 1n;
    link.lasting++;
    try {
      const response = await link.unary(changes.Watch, request, credentials, ms, scope);
      if (toBigInt(response.version) > after) after = toBigInt(response.version);
      history = response.history || history;
      answered = true;
      return response.changed;
    } catch (failure) {
      const timedOut = failure instanceof Failure && failure.details.code === 'DEADLINE_EXCEEDED';
      if (!timedOut || ms >= Math.min(most, FAR_WATCH_MS)) throw failure;
      leastMs = FAR_WATCH_MS;
      return false;
    } finally {
      link.lasting--;
    }
  };
  do {
    const timeoutMs = Math.min(
      plan.timeoutMs,
      Math.max(until - performance.now(), 0) + plan.attemptMs,
    );
    if (await caller.run({ ...caller.waiting(plan), timeoutMs }, attempt)) {
      return { changed: true, version: after };
    }
  } while (!answered || until - performance.now() >= WATCH_MIN_MS);
  await plan.scope.sleep(until - performance.now());
  return { changed: false, version: after };
}

/**
 * @param {Caller} caller
 * @param {api.WaitOptions} options
 */
function waitForChange(caller, options) {
  const { collection, start, end } = spanOf(options);
  if (options.key !== undefined && check.countGiven(options.prefix, options.start, options.end)) {
    throw invalid('give either a key or an interval');
  }
  const place =
    options.key === undefined
      ? { collection, key: start, end, toEnd: end.length === 0 }
      : keyRequest(options.key, options);
  const after = toBigInt(check.id(options.after, 'after') ?? toLong(0n));
  const waitMs = check.duration(options.waitMs, 'waitMs') ?? Infinity;
  return inScope(caller.plan(options), (plan) => awaitChange(caller, place, after, waitMs, plan));
}

/**
 * Yields the present state of a key, and then each newer one that it finds, as pages of one item.
 * @param {Caller} caller
 * @param {Message} place names the collection and the key.
 * @param {Plan} plan has no signal of its own.
 * @returns {AsyncGenerator<(api.Entry | null)[], never>}
 */
async function* statesOf(caller, place, plan) {
  /** @type {bigint | undefined} */
  let shown;
  for (let seenTo = 1n; ; ) {
    const response = await caller.call(kv.Get, place, plan);
    const version = toBigInt(response.version);
    for (const each of [version, toBigInt(response.readVersion)]) if (each > seenTo) seenTo = each;
    if (version !== shown) yield [GET.resultOf(response, Buffer.from(place.key))];
    shown = version;
    // A watch need not report an expiry. The upper 48 bits of a version are milliseconds.
    const expires = toOptional(response.expires);
    const waitMs = expires ? Math.max(Number((expires - seenTo) >> 16n), WATCH_MIN_MS) : Infinity;
    seenTo = (await awaitChange(caller, place, seenTo, waitMs, plan)).version;
  }
}

/**
 * @param {Caller} caller
 * @param {api.Bytes} key
 * @param {api.WatchOptions} options
 * @returns {Cursor<api.Entry | null>}
 */
function watch(caller, key, options) {
  const place = keyRequest(key, options);
  return new Cursor(caller.plan(options), (plan) => statesOf(caller, place, plan));
}

module.exports = { changes, statesOf, waitForChange, watch };

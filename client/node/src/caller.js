// Makes calls: it gives each its time, scope and request id, and repeats its attempts [L-2], [L-5].
'use strict';

const { parseAddress } = require('./address');
const check = require('./arguments');
const { Cluster } = require('./cluster');
const { PartitionCounts } = require('./collections');
const { CredentialFiles } = require('./credentials');
const { closed, invalid } = require('./errors');
const { Failure } = require('./failure');
const { Gate } = require('./gate');
const { GetGroups } = require('./get-groups');
const { Journal } = require('./journal');
const { Leaders } = require('./leaders');
const { WATCHED_BYTES_MAX } = require('./link');
const { Lookout } = require('./lookout');
const { kv } = require('./operations');
const { Repeats } = require('./repeats');
const { RequestIds } = require('./request-ids');
const { Scope } = require('./scope');
const { SpareBuffers } = require('./spare-buffers');
const { TurnLines } = require('./turn-lines');

/** @import * as api from '../types' */
/** @import { OpenRoute } from './cluster' */
/** @import { Message, Method } from './wire' */

// A range knows a request id for ten minutes, so it recognises each repeat in this time [L-19].
const DELIVERY_MS = 300_000;
const TIMEOUT_MS = 10_000;
// After longer advice a call keeps its place, or a whole burst would queue for its user's limit.
const SHORT_ADVICE_MS = 1000;
const ROUTED = new Set([kv.Get, kv.Set, kv.Cas, kv.Delete]);

/**
 * @typedef {object} Plan
 * @property {Scope} scope
 * @property {AbortSignal | undefined} signal
 * @property {number} timeoutMs
 * @property {number} attemptMs
 * @property {number} attemptShare An attempt gets at most this part of the time that is left.
 * @property {boolean} write The call can have an unknown outcome.
 * @property {boolean} lasting The call may stay open for long.
 * @property {boolean} [queues] It waits behind a burst, although it is lasting.
 * @property {boolean} [outlastsOverload] See Repeats.
 * @property {number} [queuedDeadline] See Repeats.
 * @property {boolean} [unhurried] The program has named no timeout, so the call waits in a burst.
 * @property {boolean} [urgent] The call does not wait behind a burst.
 * @property {boolean} [once] After a failure that allows a repeat, it resolves to `undefined`.
 * @property {boolean} [stale] It is a read for which a near endpoint pays [L-25].
 */

/**
 * One attempt, which has `ms` milliseconds. It fails by throwing a Failure.
 * @template T
 * @typedef {(route: OpenRoute, ms: number, scope: Scope, repeats: Repeats) => Promise<T>} Attempt
 */

/**
 * @param {Method} method
 * @param {Message} request
 */
function encode(method, request) {
  const bytes = method.encode(request);
  check.checkSize('the request', bytes.length, check.REQUEST_BYTES_MAX);
  return bytes;
}

/**
 * A write that began with less time than this would risk an unknown outcome.
 * @param {Plan} plan
 */
function reserveOf(plan) {
  return plan.write ? Math.min(plan.timeoutMs / 8, plan.attemptMs) : 0;
}

/**
 * A call may take so long behind a queue that advances. A time that the library has set stands.
 * @param {Plan} plan
 */
function queueTimeOf(plan) {
  return plan.unhurried && plan.timeoutMs === TIMEOUT_MS ? DELIVERY_MS : 0;
}

class Caller {
  /** It ends when the client is closed. */
  scope = new Scope();
  ids = new RequestIds();
  turnLines = new TurnLines();
  #gate = new Gate();
  #getGroups;
  #getsUnderWay = 0;
  #lookout;
  #unhurried;
  partitions = new PartitionCounts(this);
  /** Producers and pipelines take no further work. */
  closing = false;
  /**
   * Each closes a producer or pipeline that has open work, or a failure to report [L-16].
   * @type {Set<() => Promise<void>>}
   */
  closers = new Set();
  /**
   * Members have handed out these positions. Each is `given` once a commit has it [L-16].
   * @type {Set<{position: api.LogPosition, given: boolean}>}
   */
  inHand = new Set();

  /** @param {api.ClientOptions} options */
  constructor(options) {
    const endpoints = options.endpoints;
    const typed =
      typeof endpoints === 'string' ? endpoints.split(',') : check.list(endpoints, 'endpoints');
    if (typed.length === 0) throw invalid('endpoints must name at least one host:port');
    const timeoutMs = check.positiveDuration(options.timeoutMs, 'timeoutMs');
    this.timeoutMs = timeoutMs ?? TIMEOUT_MS;
    this.#unhurried = timeoutMs === undefined;
    this.deliveryMs = timeoutMs ?? DELIVERY_MS;
    this.attemptMs = check.positiveDuration(options.attemptTimeoutMs, 'attemptTimeoutMs') ?? 3000;
    this.silenceMs = check.positiveDuration(options.silenceTimeoutMs, 'silenceTimeoutMs') ?? 10_000;
    const files = new CredentialFiles(
      check.text(options.certsDir, 'certsDir'),
      check.text(options.tokenFile, 'tokenFile'),
      check.tag(options.tag),
    );
    const interceptors = check.list(options.interceptors ?? [], 'interceptors');
    const addresses = typed.map(parseAddress);
    this.journal = new Journal(addresses.map(({ text }) => text).join(', '), options.logger);
    this.cluster = new Cluster(addresses, files, this.scope, this.journal, interceptors);
    this.#lookout = new Lookout(this.cluster, this.scope, this.attemptMs);
    // An interceptor may depend on the context of the get's caller, as one for tracing does.
    this.#getGroups = interceptors.length === 0 ? new GetGroups() : undefined;
    // It may also keep the bytes of a request.
    this.spareBuffers = interceptors.length === 0 ? new SpareBuffers() : undefined;
    const { routing } = options;
    this.leaders =
      routing === false
        ? undefined
        : new Leaders(this.cluster, files, this.scope, interceptors, routing ?? false);
  }

  /** Closes the producers and pipelines, and ends all work. Without any, that happens at once. */
  async close() {
    this.closing = true;
    const closings = [...this.closers].map((close) => close());
    const ends = closings.length > 0 ? await Promise.allSettled(closings) : [];
    this.scope.end(closed('client'));
    const errors = ends.flatMap((end) => (end.status === 'rejected' ? [end.reason] : []));
    if (errors.length === 0) return;
    const first = errors.find((error) => error?.outcomeUnknown) ?? errors[0];
    for (const error of errors.filter((each) => each !== first)) {
      this.journal.log('warn', `a further Rasputin producer or pipeline has failed: ${error}`);
    }
    throw first;
  }

  /**
   * Returns the plan of an ordinary read.
   * @param {api.CallOptions & {stalenessMs?: number | undefined}} options
   * @returns {Plan}
   */
  plan(options, defaultMs = this.timeoutMs) {
    return {
      scope: this.scope,
      signal: options.signal,
      timeoutMs: check.positiveDuration(options.timeoutMs, 'timeoutMs') ?? defaultMs,
      attemptMs: this.attemptMs,
      unhurried: this.#unhurried && options.timeoutMs === undefined,
      attemptShare: 1,
      write: false,
      lasting: false,
      stale: Boolean(options.stalenessMs),
    };
  }

  /**
   * Returns the plan of a call that waits at a node. A second node must get its turn in time.
   * @param {Plan} plan
   * @returns {Plan}
   */
  waiting(plan) {
    return { ...plan, attemptMs: Math.min(this.silenceMs, plan.timeoutMs / 2), lasting: true };
  }

  /**
   * Makes a call without a request id.
   * @param {Method} method
   * @param {Message} request
   * @param {Plan} plan
   * @param {Message} [target] This get or write says whose leader is asked first [L-17].
   * @param {GetGroups} [groups] take the first attempt of a get.
   */
  call(method, request, plan, target = ROUTED.has(method) ? request : undefined, groups) {
    const bytes = encode(method, request);
    const watched = !plan.lasting && bytes.length <= WATCHED_BYTES_MAX;
    return this.run(
      plan,
      (route, ms, scope, repeats) => {
        const call =
          groups && !repeats.last
            ? groups.attempt(route, bytes, ms, scope)
            : route.link.unary(method, bytes, route.credentials, ms, scope);
        if (watched && !repeats.last) this.#lookout.watch(route, call);
        return call;
      },
      plan.lasting ? undefined : target,
    );
  }

  /**
   * Reads a key. Its first attempt may share a call with those of other gets [L-42].
   * @param {Message} request
   * @param {Plan} plan
   */
  async get(request, plan) {
    const groups = this.#getsUnderWay++ > 0 && !request.atLeastVersion && this.#getGroups;
    try {
      return await this.call(kv.Get, request, plan, request, groups || undefined);
    } finally {
      this.#getsUnderWay--;
    }
  }

  /**
   * Makes a call with a request id, which it adds to `request` [L-3].
   * @param {Method} method
   * @param {Message} request
   * @param {Plan} plan
   * @param {number} count The request takes this many numbers.
   */
  async write(method, request, plan, count = 1) {
    request.requestId = this.ids.begin(count);
    try {
      return await this.call(method, request, { ...plan, write: true });
    } finally {
      request.requestId.end();
    }
  }

  /**
   * Makes attempts until one succeeds or the call ends.
   * @template T
   * @param {Plan} plan
   * @param {Attempt<T>} attempt
   * @param {Message} [target] The first attempt goes to the leader of this request's key [L-17].
   * @returns {Promise<T>}
   */
  async run(plan, attempt, target) {
    const scope = plan.signal ? plan.scope.child(plan.signal) : plan.scope;
    const repeats = new Repeats(plan.timeoutMs, plan.write);
    repeats.outlastsOverload = plan.outlastsOverload ?? false;
    repeats.queuedDeadline = plan.queuedDeadline ?? 0;
    let underWay = false;
    let { attemptMs } = plan;
    try {
      const free = (plan.lasting && !plan.queues) || plan.urgent || this.#gate.tryEnter(repeats);
      if (!free) await this.#gate.wait(repeats, scope, reserveOf(plan), queueTimeOf(plan));
      for (;;) {
        scope.check();
        const leader = target && !repeats.last ? this.leaders?.find(target) : undefined;
        const route = leader ?? this.cluster.route(plan.lasting, repeats.refusedBy);
        const now = performance.now();
        if (!repeats.begin(route.credentials, now)) throw repeats.error();
        const ms = Math.min(attemptMs, (repeats.deadline - now) * plan.attemptShare);
        try {
          underWay = route.link !== undefined;
          if (underWay) {
            const result = await attempt(/** @type {OpenRoute} */ (route), ms, scope, repeats);
            this.journal.answered(repeats);
            this.#gate.noteAnswer(repeats);
            if (plan.stale) this.cluster.seekNearest(this.scope);
            return result;
          }
          await this.cluster.connect(route, ms, scope);
        } catch (failure) {
          if (!(failure instanceof Failure)) throw failure;
          underWay = false;
          repeats.inBurst ||= !free || this.#gate.isFull;
          if (repeats.blamesBurst(failure)) attemptMs = Math.max(attemptMs, plan.timeoutMs);
          const wait = this.cluster.afterFailure(repeats, route, failure);
          if (plan.once && failure.verdict.repeat !== 'no') return /** @type {T} */ (undefined);
          if (wait === undefined) throw repeats.error();
          // A burst that waits for its connection must not arrive there all at once.
          if (failure.unsent) this.#gate.outage = failure;
          else if (failure.retryAfterMs <= SHORT_ADVICE_MS) this.#gate.leave(repeats);
          await scope.sleep(wait);
        }
      }
    } catch (error) {
      throw scope.ended && error === scope.reason ? repeats.errorAfterEnd(error, underWay) : error;
    } finally {
      this.#gate.leave(repeats);
      if (plan.signal) scope.end();
    }
  }
}

/**
 * Runs work of several calls in a scope of its own, which ends with it.
 * @template T
 * @param {Plan} plan
 * @param {(plan: Plan) => Promise<T>} work
 */
async function inScope(plan, work) {
  const scope = plan.scope.child(plan.signal);
  try {
    scope.check();
    return await work({ ...plan, scope, signal: undefined });
  } finally {
    scope.end(invalid('the call that this belongs to has already ended'));
  }
}

module.exports = { Caller, encode, inScope };

// Lets concurrent gets share one call of Pipeline, which has a single request [L-42]. It carries
// only their first attempts, so each get keeps its own route, repeats, error and cancellation.
'use strict';

const { Type } = require('protobufjs');
const { ignore } = require('./errors');
const { Failure } = require('./failure');
const { WATCHED_BYTES_MAX } = require('./link');
const { kv } = require('./operations');
const { toNumber } = require('./wire');

/** @import { OpenRoute } from './cluster' */
/** @import { Scope } from './scope' */
/** @import { Message } from './wire' */

// Fewer gets cost less as calls of their own.
const GETS_MIN = 3;
// A node at first runs only so many gets of a call for each range. More could wait behind a lock.
const GETS_MAX = 16;
// A get takes at most so much in a message beside its own request.
const OVERHEAD_BYTES = 16;
const PAUSE_MS = 10_000;

// This is a PipelineRequest whose gets are encoded already.
const Request = Type.fromJSON('Request', {
  fields: {
    operations: { rule: 'repeated', type: 'Operation', id: 1 },
    timeoutMs: { type: 'uint32', id: 2 },
  },
  nested: {
    Operation: { fields: { id: { type: 'uint32', id: 1 }, get: { type: 'bytes', id: 2 } } },
  },
});

/**
 * @typedef {object} Member
 * @property {number} id
 * @property {Buffer} get
 * @property {Scope} scope
 * @property {(response: Message | Promise<Message>) => void} resolve
 * @property {(error: unknown) => void} reject
 * @property {() => void} forget stops listening to the scope.
 */

/** Gets with the same route and time. Nobody joins once it is sent. */
class Group {
  /**
   * These still wait for their results.
   * @type {Map<number, Member>}
   */
  #members = new Map();
  #joined = 0;
  #bytes = 0;
  #deserted = false;
  #cancel = ignore;
  #route;
  #ms;

  /**
   * @param {OpenRoute} route
   * @param {number} ms
   */
  constructor(route, ms) {
    this.#route = route;
    this.#ms = ms;
  }

  /**
   * @param {OpenRoute} route
   * @param {Buffer} get
   */
  takes({ link, credentials }, get) {
    const bytes = this.#bytes + get.length + OVERHEAD_BYTES;
    const fits = this.#joined < GETS_MAX && bytes <= WATCHED_BYTES_MAX;
    return fits && link === this.#route.link && credentials === this.#route.credentials;
  }

  /**
   * @param {Buffer} get
   * @param {Scope} scope
   * @returns {Promise<Message>}
   */
  join(get, scope) {
    this.#bytes += get.length + OVERHEAD_BYTES;
    const id = ++this.#joined;
    return new Promise((resolve, reject) => {
      const forget = scope.onEnd(() => {
        this.#deserted = true;
        this.#take(id)?.reject(scope.reason);
      });
      this.#members.set(id, { id, get, scope, resolve, reject, forget });
    });
  }

  /** @param {() => void} refused is told if the node, or a proxy, does not take such a call. */
  send(refused) {
    const { link, credentials } = this.#route;
    if (!link.usable) return this.fail(Failure.ofLostLink());
    if (this.#members.size < GETS_MIN) return this.#sendSingly(this.#ms);
    const operations = [...this.#members.values()];
    const request = Request.encode({ operations, timeoutMs: Math.min(this.#ms, 2 ** 31) }).finish();
    const deadline = performance.now() + this.#ms;
    this.#deserted = false;
    const call = link.shortStream(
      kv.Pipeline,
      /** @type {Buffer} */ (request),
      credentials,
      this.#ms,
    );
    this.#cancel = () => call.cancel();
    call.on('data', ({ results }) => this.#receive(results));
    call.once('status', (status) => {
      if (this.#members.size === 0) return;
      const failure = status.code === 0 ? Failure.ofEarlyEnd() : Failure.ofStatus(status);
      if (failure.verdict.repeat === 'yes') return this.fail(failure);
      refused();
      if (link.usable) this.#sendSingly(deadline - performance.now());
      else this.fail(Failure.ofLostLink());
    });
  }

  /** @param {Message[]} results */
  #receive(results) {
    for (const { id, get, error } of results) {
      const member = this.#take(toNumber(id));
      if (get) {
        // A value that the program keeps must not hold those of other callers in memory.
        if (results.length > 1) get.value = Buffer.from(get.value);
        member?.resolve(get);
      } else {
        member?.reject(error ? Failure.ofOperation(error) : Failure.ofEarlyEnd());
      }
    }
  }

  /** @param {number} ms */
  #sendSingly(ms) {
    const { link, credentials } = this.#route;
    for (const { id, get, scope, resolve } of this.#members.values()) {
      this.#take(id);
      resolve(link.unary(kv.Get, get, credentials, ms, scope));
    }
  }

  /** @param {unknown} error */
  fail(error) {
    for (const id of this.#members.keys()) this.#take(id)?.reject(error);
  }

  /**
   * Ends the wait of a get. The call ends too if it owes only results that nobody waits for.
   * @param {number} id
   */
  #take(id) {
    const member = this.#members.get(id);
    member?.forget();
    if (this.#members.delete(id) && this.#members.size === 0 && this.#deserted) this.#cancel();
    return member;
  }
}

class GetGroups {
  /**
   * The groups of this turn of the event loop, by the milliseconds of their attempts.
   * @type {Map<number, Group[]>}
   */
  #gathering = new Map();
  #pausedUntil = 0;

  /**
   * Makes the attempt of a get at the end of this turn. It rejects like `Link.unary`.
   * @param {OpenRoute} route
   * @param {Buffer} get
   * @param {number} ms
   * @param {Scope} scope
   */
  attempt(route, get, ms, scope) {
    if (this.#pausedUntil > 0 && performance.now() < this.#pausedUntil) {
      return route.link.unary(kv.Get, get, route.credentials, ms, scope);
    }
    if (this.#gathering.size === 0) setImmediate(() => this.#send());
    const wholeMs = Math.ceil(ms);
    const groups = this.#gathering.get(wholeMs) ?? [];
    let group = groups.find((each) => each.takes(route, get));
    if (group === undefined) {
      group = new Group(route, wholeMs);
      this.#gathering.set(wholeMs, [group, ...groups]);
    }
    return group.join(get, scope);
  }

  #send() {
    const groups = [...this.#gathering.values()].flat();
    this.#gathering.clear();
    const pause = () => {
      this.#pausedUntil = performance.now() + PAUSE_MS;
    };
    for (const group of groups.reverse()) {
      try {
        group.send(pause);
      } catch (error) {
        // No caller is on the stack.
        group.fail(error);
      }
    }
  }
}

module.exports = { GetGroups };

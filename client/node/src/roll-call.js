// Asks the endpoints for their cluster, and keeps requests back while they differ [L-37].
'use strict';

const { Endpoint } = require('./endpoint');
const { Failure } = require('./failure');
const { EMPTY } = require('./nearest');
const { startTimer } = require('./scope');

/** @import { Interceptor } from '../types' */
/** @import { OpenRoute } from './cluster' */
/** @import { Credentials } from './credentials' */
/** @import { Link } from './link' */
/** @import { Scope } from './scope' */
/** @import { Method } from './wire' */

/**
 * @typedef {object} Answer
 * @property {boolean} asking
 * @property {number} ended
 * @property {string} [cluster] It is empty if the node has answered without telling one.
 * @property {unknown} [error] The last question has ended with this.
 */

const QUESTION_MS = 5000;
const GRACE_MS = 500;
// The other endpoints need three round trips more, because their connections are new.
const ROUND_TRIPS_TO_CONNECT = 3;
const ROUND_MIN_MS = 50;
const CLUSTER_IN_REFUSAL = /another cluster answers, (\d+)/;
/** @type {Method} */
const WHO_AM_I = {
  path: '/rasputin.auth.v1.AuthService/WhoAmI',
  encode: () => EMPTY,
  decode: () => ({}),
};

/**
 * Returns the id of the node's cluster, or an empty text if it answers without telling one.
 * @param {Link | undefined} link
 * @param {Credentials} credentials
 * @param {Scope} scope
 */
async function askForCluster(link, credentials, scope) {
  if (!link) throw Failure.ofEarlyEnd();
  try {
    await link.unary(WHO_AM_I, EMPTY, credentials, QUESTION_MS, scope, 'none');
    return '';
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    const found = CLUSTER_IN_REFUSAL.exec(error.message);
    if (found) return found[1];
    if (['UNIMPLEMENTED', 'PERMISSION_DENIED'].includes(error.details.code)) return '';
    throw error;
  }
}

class RollCall {
  /** @type {WeakMap<Endpoint, Answer>} */
  #answers = new WeakMap();
  /** It is the refusal while the endpoints differ. */
  #mixed = '';
  #open = 0;
  #began = -Infinity;
  /** An endpoint has told its cluster in this round. */
  #heard = false;
  #othersUntil = 0;
  #endpoints;
  #scope;
  #interceptors;

  /**
   * @param {() => Endpoint[]} endpoints
   * @param {Scope} scope is that of the client.
   * @param {Interceptor[]} interceptors
   */
  constructor(endpoints, scope, interceptors) {
    this.#endpoints = endpoints;
    this.#scope = scope;
    this.#interceptors = interceptors;
  }

  /** It is false while the endpoints differ, or their answers are still awaited. */
  get isCalm() {
    return !this.#mixed && !this.#awaitsOthers();
  }

  /**
   * Says whether a request may go to the endpoint without `admit`.
   * @param {Endpoint} endpoint
   */
  admits(endpoint) {
    if (this.#endpoints().length < 2) return true;
    return this.#answerOf(endpoint).cluster !== undefined && this.isCalm;
  }

  /**
   * Waits until a request may go on the route. It rejects with the node's refusal or that of the
   * roll call as a Failure, and returns a cause if the node has not answered.
   * @param {OpenRoute} route
   * @param {number} ms
   * @param {Scope} scope
   */
  async admit(route, ms, scope) {
    const since = performance.now();
    const own = this.#answerOf(route.endpoint);
    for (let waited = 0; !this.#isDecided(route, own, since); waited = performance.now() - since) {
      if (waited >= ms) return 'it does not answer';
      await scope.sleep(Math.min(waited / 4, ROUND_MIN_MS));
    }
    // The other endpoints must not use up the time of the call.
    this.#othersUntil = Math.min(this.#othersUntil, since + ms / 2);
    while (this.#awaitsOthers()) {
      await scope.sleep(Math.min((performance.now() - since) / 4, ROUND_MIN_MS));
    }
    if (this.#mixed) {
      const code = 'FAILED_PRECONDITION';
      throw new Failure(this.#mixed, { code, reason: code }, true);
    }
    if (own.cluster !== undefined) return undefined;
    if (own.asking) return 'it does not answer';
    // An interceptor may have thrown it.
    if (!(own.error instanceof Failure)) throw own.error;
    const { message, details, verdict } = own.error;
    if (verdict.repeat === 'each_endpoint') throw new Failure(message, details, !!details.reason);
    return message;
  }

  /** Notes whether the endpoints differ. */
  compare() {
    const told = this.#endpoints().filter((each) => this.#answerOf(each).cluster);
    const places = told.map((each) => {
      const { text, ip } = each.address;
      return `${ip ? `${text} (${ip})` : text} to ${this.#answerOf(each).cluster}`;
    });
    const differ = new Set(told.map((each) => this.#answerOf(each).cluster)).size > 1;
    const refusal = `the endpoints lead to different clusters (${places.join(', ')})`;
    this.#mixed = differ ? `${refusal}; name only nodes of one cluster` : '';
  }

  #awaitsOthers() {
    return this.#open > 0 && performance.now() < this.#othersUntil;
  }

  /** @param {Endpoint} endpoint */
  #answerOf(endpoint) {
    let answer = this.#answers.get(endpoint);
    if (!answer) {
      answer = { asking: false, ended: -Infinity };
      this.#answers.set(endpoint, answer);
    }
    return answer;
  }

  /**
   * Says whether the call has waited enough for its own endpoint, and asks all if that is due.
   * @param {OpenRoute} route
   * @param {Answer} own
   * @param {number} since
   */
  #isDecided({ endpoint, link, credentials }, own, since) {
    if (own.cluster !== undefined && !this.#mixed) return true;
    if (own.asking) return this.#heard && !this.#awaitsOthers();
    if (own.ended >= since) return true;
    if (performance.now() >= this.#began + ROUND_MIN_MS) {
      this.#began = performance.now();
      this.#heard = false;
      this.#ask(endpoint, credentials, link);
      for (const other of this.#endpoints()) this.#ask(other, credentials);
    }
    return false;
  }

  /**
   * It never rejects.
   * @param {Endpoint} endpoint
   * @param {Credentials} credentials
   * @param {Link} [link] Without one, the question has a connection of its own.
   */
  async #ask(endpoint, credentials, link) {
    const answer = this.#answerOf(endpoint);
    if (answer.asking) return;
    answer.asking = true;
    this.#open++;
    const scope = this.#scope.child();
    const stop = startTimer(QUESTION_MS, () => scope.end(Failure.ofSilence()), false);
    try {
      const used = link ?? (await this.#dial(endpoint, credentials, scope));
      answer.cluster = await askForCluster(used, credentials, scope);
      if (answer.cluster && !this.#heard) {
        this.#heard = true;
        const now = performance.now();
        this.#othersUntil = now + GRACE_MS + ROUND_TRIPS_TO_CONNECT * (now - this.#began);
      }
      this.compare();
    } catch (error) {
      answer.error = error;
    } finally {
      answer.asking = false;
      answer.ended = performance.now();
      this.#open--;
      stop();
      scope.end();
    }
  }

  /**
   * Makes a link that ends with the scope.
   * @param {Endpoint} endpoint
   * @param {Credentials} credentials
   * @param {Scope} scope
   */
  async #dial({ address }, { tls }, scope) {
    const spare = new Endpoint(address, scope, this.#interceptors);
    await scope.race(spare.dial(tls)).catch(() => undefined);
    return spare.anyLink(tls);
  }
}

module.exports = { RollCall };

// The endpoints of a client: which one is asked, and when the client moves on [L-1].
'use strict';

const { joinAddress } = require('./address');
const { DIAL_PATIENCE_MS } = require('./endpoint');
const { ignore } = require('./errors');
const { Failure } = require('./failure');
const { Name } = require('./name');
const { searchNearest } = require('./nearest');
const { RollCall } = require('./roll-call');
const { startTimer } = require('./scope');

/** @import { Interceptor } from '../types' */
/** @import { Address } from './address' */
/** @import { CredentialFiles, Credentials } from './credentials' */
/** @import { Endpoint } from './endpoint' */
/** @import { Journal } from './journal' */
/** @import { Link } from './link' */
/** @import { Repeats } from './repeats' */
/** @import { Scope } from './scope' */

/**
 * Says where an attempt goes and as whom.
 * @typedef {object} Route
 * @property {Endpoint} endpoint
 * @property {Credentials} credentials
 * @property {Link | undefined} link There is none while there is no connection, or the roll call
 * keeps requests back.
 * @property {boolean} [connected] Only the roll call is missing.
 * @property {boolean} [direct] The node is a leader, and not one of the client's endpoints.
 */

/** @typedef {Route & {link: Link}} OpenRoute */

const AVOID_MS = 10_000;
// After this time, calls go ahead with the address of a name that answers first.
const FIRST_LOOKUP_WAIT_MS = 500;
const PATIENCE_STEPS = 10;
const SEARCH_INTERVAL_MS = 30_000;

/**
 * Calls `giveUp` when a node has had its time for a connection, and returns a function to prevent
 * that. The time passes in steps, so that the delays of a busy event loop do not count.
 * @param {number} mostMs
 * @param {() => void} giveUp
 */
function startPatience(mostMs, giveUp) {
  let steps = 0;
  const step = () => ++steps === PATIENCE_STEPS && giveUp();
  const ticker = setInterval(step, DIAL_PATIENCE_MS / PATIENCE_STEPS);
  const stop = startTimer(mostMs, giveUp);
  return () => {
    clearInterval(ticker);
    stop();
  };
}

/**
 * @param {Endpoint} endpoint
 * @param {Endpoint} leader
 */
function leadsTo({ address: { text, ip, port } }, leader) {
  return [text, ip && joinAddress(ip, port)].includes(leader.address.text);
}

class Cluster {
  #names;
  #endpoints;
  #current;
  #files;
  #journal;
  /** @type {WeakSet<Failure>} */
  #noted = new WeakSet();
  /** @type {Promise<unknown> | undefined} */
  #firstLookups;
  #settled;
  #searchDue = 0;

  /**
   * @param {Address[]} addresses
   * @param {CredentialFiles} files
   * @param {Scope} scope is that of the client.
   * @param {Journal} journal
   * @param {Interceptor[]} interceptors
   */
  constructor(addresses, files, scope, journal, interceptors) {
    this.addresses = addresses;
    this.#names = addresses.map((address) => new Name(address, scope, interceptors));
    this.#settled = !this.#names.some((name) => name.needsLookups);
    this.#endpoints = this.#names.flatMap((name) => name.endpoints);
    this.#current = this.#endpoints[Math.floor(Math.random() * addresses.length)];
    this.#files = files;
    this.#journal = journal;
    this.rollCall = new RollCall(() => this.#endpoints, scope, interceptors);
  }

  /**
   * Chooses the route of the next attempt.
   * @param {boolean} lasting The call may stay open for ever.
   * @param {Set<Endpoint>} [refusedBy] are not asked again.
   * @returns {Route}
   */
  route(lasting, refusedBy) {
    let endpoint = this.#current;
    if (refusedBy?.has(endpoint)) {
      endpoint = this.#others().find((other) => !refusedBy.has(other)) ?? endpoint;
    }
    const credentials = this.#files.current();
    const link = endpoint.link(credentials.tls, lasting);
    if (!link || this.rollCall.admits(endpoint)) return { endpoint, credentials, link };
    return { endpoint, credentials, link: undefined, connected: true };
  }

  /**
   * Returns a route for work in the background, if the present node has answered. A node explains
   * only its first refusal of a connection, and a call of the user must get that one.
   * @returns {OpenRoute | undefined}
   */
  provenRoute() {
    const credentials = this.#files.current();
    const link = this.#current.provenLink(credentials.tls);
    if (!link || !this.rollCall.admits(this.#current)) return undefined;
    return { endpoint: this.#current, credentials, link };
  }

  /**
   * Returns the endpoints that are neither this one nor avoided, the next one first.
   * @param {Endpoint} suspect is an endpoint or a leader.
   */
  othersThan(suspect) {
    const isLeader = !this.#endpoints.includes(suspect);
    return [this.#current, ...this.#others()]
      .filter((each) => (isLeader ? !leadsTo(each, suspect) : each !== suspect))
      .filter((each) => each.avoidedUntil <= performance.now());
  }

  /**
   * Does nothing if its name has lost the endpoint.
   * @param {Endpoint} endpoint
   */
  moveTo(endpoint) {
    if (this.#endpoints.includes(endpoint)) this.#current = endpoint;
  }

  /**
   * Begins to look for a nearer endpoint, if that is due [L-25].
   * @param {Scope} scope is that of the client.
   */
  seekNearest(scope) {
    if (this.#endpoints.length < 2 || performance.now() < this.#searchDue) return;
    this.#searchDue = performance.now() + SEARCH_INTERVAL_MS;
    searchNearest(this.#current, this.#others(), this.#files.current(), scope, (nearer) =>
      this.moveTo(nearer),
    ).catch(ignore);
  }

  /**
   * Says whether a stream that was opened on this route should take further work.
   * @param {OpenRoute} route
   */
  isCurrent({ endpoint, credentials, link }) {
    return endpoint === this.#current && credentials === this.#files.current() && link.usable;
  }

  /**
   * Waits until the route's endpoint has a link, or until the roll call admits that. It rejects
   * with a Failure if that takes too long or is refused.
   * @param {Route} route
   * @param {number} ms
   * @param {Scope} scope
   */
  async connect({ endpoint, credentials, connected }, ms, scope) {
    if (!this.#settled) return this.#settle(ms, scope);
    const link = connected && endpoint.anyLink(credentials.tls);
    if (link) {
      const cause = await this.rollCall.admit({ endpoint, credentials, link }, ms, scope);
      if (cause) throw this.#unreachable(endpoint, new Error(cause), false);
      return;
    }
    const wait = scope.child();
    const giveUp = () => wait.end(new Error('it does not answer'));
    const stop = startPatience(ms, giveUp);
    try {
      await wait.race(endpoint.dial(credentials.tls, this.#endpoints.length === 1));
    } catch (cause) {
      scope.check();
      const refused = endpoint.refusesHandshake && !wait.ended;
      throw this.#unreachable(endpoint, /** @type {Error} */ (cause), refused);
    } finally {
      stop();
      wait.end();
    }
  }

  /**
   * Draws the consequences of a failure for later attempts of all calls.
   * @param {Route} route
   * @param {Failure} failure
   */
  note({ endpoint, link, direct }, failure) {
    if (this.#noted.has(failure)) return;
    this.#noted.add(failure);
    const now = performance.now();
    const { code } = failure.details;
    if (code === 'UNAUTHENTICATED' || (failure.unsent && endpoint.refusesHandshake)) {
      this.#files.reread();
    }
    if (!failure.verdict.moveOn) return;
    // A balancer may lead the next connection to another node.
    if (link && (direct || now >= link.keptUntil)) link.retire();
    this.#lookUp();
    endpoint.avoidedUntil = now + AVOID_MS;
    const current = this.#current;
    if (direct ? !leadsTo(current, endpoint) : endpoint !== current) return;
    current.avoidedUntil = endpoint.avoidedUntil;
    const others = this.#others();
    this.#current = others.find((other) => other.avoidedUntil <= now) ?? others[0] ?? current;
  }

  /**
   * Notes a failed attempt. Returns the wait before the next one, or `undefined` if there is none.
   * @param {Repeats} repeats
   * @param {Route} route
   * @param {Failure} met
   */
  afterFailure(repeats, route, met) {
    const failure = route.direct ? Failure.ofLeader(met) : met;
    this.note(route, failure);
    const renewed = route.credentials !== this.#files.current();
    const wait = repeats.after(failure, route.endpoint, this.#endpoints, renewed);
    this.#journal.failed(repeats, failure, wait !== undefined);
    return wait;
  }

  /**
   * @param {Endpoint} endpoint
   * @param {Error} cause
   * @param {boolean} refused The TLS handshake has failed.
   */
  #unreachable({ address: { text, ip } }, cause, refused) {
    const all = this.#names.map((each) => each.address.text).join(', ');
    const why = `${ip ? `${text} (${ip})` : text}: ${cause.message}`;
    return Failure.ofConnection(`no node of ${all} can be reached; ${why}`, cause, refused);
  }

  /**
   * Gives the first lookups a short time. The caller then chooses its route again.
   * @param {number} ms
   * @param {Scope} scope
   */
  async #settle(ms, scope) {
    this.#firstLookups ??= this.#lookUp();
    const wait = scope.child();
    try {
      await Promise.race([this.#firstLookups, wait.sleep(Math.min(ms, FIRST_LOOKUP_WAIT_MS))]);
      this.#settled = true;
    } finally {
      wait.end();
    }
  }

  /** The client stays with its endpoint, unless its name has lost that address. */
  #lookUp() {
    const update = async (/** @type {Name} */ name) => {
      if (!(await name.lookUp())) return;
      this.#endpoints = this.#names.flatMap((each) => each.endpoints);
      this.rollCall.compare();
      if (this.#endpoints.includes(this.#current)) return;
      [this.#current] = [...name.endpoints].sort((a, b) => a.avoidedUntil - b.avoidedUntil);
    };
    return Promise.all(this.#names.map(update));
  }

  /** Returns the endpoints in their order, from behind the current one. */
  #others() {
    const index = this.#endpoints.indexOf(this.#current);
    return [...this.#endpoints.slice(index + 1), ...this.#endpoints.slice(0, index)];
  }
}

module.exports = { AVOID_MS, Cluster };

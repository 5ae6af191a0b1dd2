// Finds the leaders of keys, and connects to them [L-17], [L-18]. That happens in the background,
// and calls use only links that are established, so that none waits for it. A node forwards what it
// does not lead, so only a lookup reveals a stale route.
'use strict';

const { lookup: lookUpName } = require('node:dns/promises');
const { AVOID_MS } = require('./cluster');
const { Endpoint } = require('./endpoint');
const { ignore } = require('./errors');
const { Routes, addressesIn, intervalOf, isBelow, leaderOf } = require('./routes');
const { startTimer } = require('./scope');
const { service, toBigInt } = require('./wire');

/** @import { Interceptor } from '../types' */
/** @import { Address } from './address' */
/** @import { Cluster, OpenRoute } from './cluster' */
/** @import { CredentialFiles } from './credentials' */
/** @import { Scope } from './scope' */
/** @import { Message } from './wire' */

const { LookupRange } = service('admin', 'DirectoryService');
const LOOKUP_MS = 3000;
// A lookup has this time together with the connection that it leads to.
const SEARCH_MS = 5000;
// While lookups bring no news, only one in this many requests may begin one, and only after this
// time. The number is a prime, so that a program which takes its keys in turn has each chosen.
const USES_PER_LOOKUP = 61;
const MS_PER_LOOKUP = 50;
// Leaders often move together, so after news this many lookups follow without those pauses.
const LOOKUPS_AFTER_NEWS = 16;
// They must do so within this time, or rare bursts would spend them all on their first key.
const MS_AFTER_NEWS = 2000;

/**
 * This also holds for two names of one IP address. A name that cannot be looked up has none.
 * @param {Address} one
 * @param {Address} other
 */
async function shareAddress(one, other) {
  if (one.port !== other.port) return false;
  const [ours, theirs] = await Promise.all(
    [one, other].map(({ host }) => lookUpName(host, { all: true }).catch(() => [])),
  );
  return ours.some(({ address }) => theirs.some((each) => each.address === address));
}

class Leaders {
  #routes = new Routes();
  /** @type {Map<string, OpenRoute>} */
  #connected = new Map();
  /** @type {Map<string, number>} */
  #avoidedUntil = new Map();
  #lookingUp = false;
  #calm = false;
  #calmUntil = 0;
  #eagerLookups = 0;
  #eagerUntil = 0;
  // The first lookup waits too, because a link to a leader costs more than a few calls save.
  #usesLeft = USES_PER_LOOKUP;
  #mayRoute;
  #cluster;
  #files;
  #scope;
  #interceptors;

  /**
   * @param {Cluster} cluster
   * @param {CredentialFiles} files
   * @param {Scope} scope is that of the client.
   * @param {Interceptor[]} interceptors
   * @param {boolean} forced Leaders are also called if all endpoints may be proxies.
   */
  constructor(cluster, files, scope, interceptors, forced) {
    this.#cluster = cluster;
    this.#files = files;
    this.#scope = scope;
    this.#interceptors = interceptors;
    this.#mayRoute = forced;
  }

  /**
   * Returns the route to the leader of a request's key, if there is a link. It stays the same
   * object for as long as it can be used.
   * @param {Message} request
   */
  find(request) {
    // Any replica can answer a read of an older state.
    if (request.at || request.stalenessMaxMs) return undefined;
    if (!this.#cluster.rollCall.isCalm) return undefined;
    const collection = request.collection || 'default';
    const { leader, due } = this.#routes.find(collection, request.key);
    const known = this.#connected.get(leader);
    const route = known && this.serves(known) ? known : undefined;
    if (--this.#usesLeft > 0 || this.#lookingUp) return route;
    this.#usesLeft = this.#calm ? USES_PER_LOOKUP : 0;
    const now = performance.now();
    if (now < due || (this.#calm && now < this.#calmUntil)) return route;
    // The node that gets the key's requests must have found the leader.
    const asked = route ?? this.#cluster.provenRoute();
    if (asked) {
      const question = { collection, key: Buffer.from(request.key) };
      // A failure leaves the routes as they are, and a later call asks again.
      this.#lookUp(asked, question).catch(ignore);
    }
    return route;
  }

  /**
   * Says whether a leader still has the connection that was checked.
   * @param {OpenRoute} route
   */
  serves({ link, credentials }) {
    return link.usable && credentials === this.#files.current();
  }

  /**
   * @param {OpenRoute} asked
   * @param {Message} question
   */
  async #lookUp(asked, question) {
    this.#lookingUp = this.#calm = true;
    this.#calmUntil = performance.now() + MS_PER_LOOKUP;
    const scope = this.#scope.child();
    const stop = startTimer(SEARCH_MS, () => scope.end(new Error('it does not answer')), false);
    try {
      const answer = await this.#ask(asked, question, scope);
      const [start, end] = intervalOf(answer);
      if (isBelow(question.key, start) || (end.length > 0 && !isBelow(question.key, end))) return;
      const cluster = toBigInt(answer.clusterId);
      this.#dropLinks(cluster);
      this.#mayRoute ||= await scope.race(this.#namesAnEndpoint(answer));
      // Without an id, nothing could prove where an address leads.
      const leader = cluster && this.#mayRoute ? leaderOf(answer) : undefined;
      const news = this.#routes.learn(question.collection, [start, end], leader?.text ?? '');
      this.#eagerLookups = news ? LOOKUPS_AFTER_NEWS : Math.max(this.#eagerLookups - 1, 0);
      if (news) this.#eagerUntil = performance.now() + MS_AFTER_NEWS;
      this.#calm = this.#eagerLookups === 0 || performance.now() >= this.#eagerUntil;
      if (!this.#calm) this.#usesLeft = 0;
      if (leader && !this.#connected.has(leader.text) && !this.#avoidedUntil.has(leader.text)) {
        await this.#connect(leader, cluster, question, scope);
      }
    } finally {
      this.#lookingUp = false;
      stop();
      scope.end();
    }
  }

  /**
   * @param {OpenRoute} route
   * @param {Message} question
   * @param {Scope} scope
   */
  #ask({ link, credentials }, question, scope) {
    return link.unary(LookupRange, LookupRange.encode(question), credentials, LOOKUP_MS, scope);
  }

  /**
   * An address that is no endpoint is avoided, so its name is not looked up each time.
   * @param {Message} answer
   */
  async #namesAnEndpoint(answer) {
    for (const address of addressesIn(answer)) {
      if (this.#avoidedUntil.has(address.text)) continue;
      this.#avoidedUntil.set(address.text, performance.now() + AVOID_MS);
      if (!(await this.#isEndpoint(address))) continue;
      this.#avoidedUntil.clear();
      return true;
    }
    return false;
  }

  /** @param {Address} address */
  async #isEndpoint(address) {
    const { addresses } = this.#cluster;
    if (addresses.some(({ text }) => text === address.text)) return true;
    for (const endpoint of addresses) {
      if (!this.#scope.ended && (await shareAddress(address, endpoint))) return true;
    }
    return false;
  }

  /**
   * Drops those that have failed, and those of a cluster that the endpoints have left.
   * @param {bigint} cluster
   */
  #dropLinks(cluster) {
    for (const [leader, route] of this.#connected) {
      if (this.serves(route) && route.link.cluster === cluster) continue;
      route.endpoint.retire();
      this.#connected.delete(leader);
      this.#avoidedUntil.set(leader, route.endpoint.avoidedUntil);
    }
    for (const [leader, until] of this.#avoidedUntil) {
      if (performance.now() >= until) this.#avoidedUntil.delete(leader);
    }
  }

  /**
   * The leader must tell the same cluster id [L-18].
   * @param {Address} leader
   * @param {bigint} cluster
   * @param {Message} question
   * @param {Scope} scope
   */
  async #connect(leader, cluster, question, scope) {
    const endpoint = new Endpoint(leader, this.#scope, this.#interceptors);
    try {
      const credentials = this.#files.current();
      await scope.race(endpoint.dial(credentials.tls));
      const link = endpoint.link(credentials.tls, false);
      if (link === undefined) return;
      link.cluster = cluster;
      const route = { endpoint, credentials, link, direct: true };
      const told = toBigInt((await this.#ask(route, question, scope)).clusterId);
      if (told === cluster) this.#connected.set(leader.text, route);
    } finally {
      if (!this.#connected.has(leader.text)) {
        endpoint.retire();
        this.#avoidedUntil.set(leader.text, performance.now() + AVOID_MS);
      }
    }
  }
}

module.exports = { Leaders };

// Notices a node that has frozen or vanished, long before an attempt times out [L-35]. Each link
// with calls has one timer, so that a call needs none.
'use strict';

const { ignore } = require('./errors');
const { EMPTY, HEALTH_CHECK } = require('./nearest');
const { probe } = require('./probe');

/** @import { Cluster, OpenRoute } from './cluster' */
/** @import { Endpoint } from './endpoint' */
/** @import { Link } from './link' */
/** @import { Scope } from './scope' */

/**
 * @typedef {object} Watch
 * @property {number} calls
 * @property {OpenRoute} route is that of the latest call, because a link outlives its tokens.
 */

const QUIET_MIN_MS = 500;
const LAST_CHANCE_MS = 50;
const STANDBYS_MAX = 5;

/**
 * @param {Link} link
 * @param {number} since
 */
function isQuiet(link, since) {
  return link.quietSince === since && link.transfers === 0;
}

class Lookout {
  /** @type {Map<Link, Watch>} */
  #watched = new Map();
  #cluster;
  #scope;
  #patienceMs;

  /**
   * @param {Cluster} cluster
   * @param {Scope} scope is that of the client.
   * @param {number} attemptMs
   */
  constructor(cluster, scope, attemptMs) {
    this.#cluster = cluster;
    this.#scope = scope;
    this.#patienceMs = Math.max(attemptMs / 6, QUIET_MIN_MS);
  }

  /**
   * @param {OpenRoute} route
   * @param {Promise<unknown>} call has just begun.
   */
  watch(route, call) {
    const known = this.#watched.get(route.link);
    const count = known ?? { calls: 0, route };
    count.route = route;
    if (count.calls++ === 0) route.link.quietSince = performance.now();
    const end = () => count.calls--;
    call.then(end, end);
    if (!known) this.#keep(count).catch(ignore);
  }

  /** @param {Watch} count */
  async #keep(count) {
    const { link } = count.route;
    this.#watched.set(link, count);
    while (count.calls > 0) {
      const since = link.quietSince;
      await this.#scope.sleep(since + this.#patienceMs - performance.now(), false);
      if (count.calls > 0 && isQuiet(link, since)) {
        const scope = this.#scope.child();
        await this.#examine(count.route, scope).catch(ignore);
        scope.end();
      }
      if (link.quietSince === since) link.quietSince = performance.now();
    }
    this.#watched.delete(link);
  }

  /**
   * Leaves the node if it is silent while another one answers. Without that standby, the cause may
   * be this process, its network, or a load on all nodes.
   * @param {OpenRoute} route
   * @param {Scope} scope ends afterwards.
   */
  async #examine(route, scope) {
    const { endpoint, credentials, link } = route;
    const since = link.quietSince;
    const ping = (/** @type {Link} */ asked, /** @type {number} */ ms) =>
      asked.unary(HEALTH_CHECK, EMPTY, credentials, ms, this.#scope);
    const isSilent = async (/** @type {number} */ ms) => {
      const outcome = await ping(link, ms).catch((failure) => failure.details?.code);
      return outcome === 'DEADLINE_EXCEEDED' && isQuiet(link, since);
    };
    const ask = async (/** @type {Endpoint} */ standby, /** @type {number} */ rank) => {
      await race.sleep((rank * this.#patienceMs) / STANDBYS_MAX, false);
      const began = performance.now();
      if (!standby.link(credentials.tls, false)) await race.race(standby.dial(credentials.tls));
      const other = standby.link(credentials.tls, false);
      if (!other) throw new Error('no link');
      await ping(other, this.#patienceMs);
      // With this second check, the fresh connection has had time for four round trips.
      await ping(other, this.#patienceMs);
      return { standby, ms: performance.now() - began };
    };
    const race = scope.child();
    const others = this.#cluster.othersThan(endpoint).slice(0, STANDBYS_MAX);
    if (others.length === 0 || performance.now() < link.keptUntil) return;
    this.#connectAfresh(route, scope).catch(ignore);
    if (!(await isSilent(this.#patienceMs))) return;
    // Any of them may be a further address of the silent node, so none waits for the former.
    const { standby, ms } = await Promise.any(others.map(ask));
    race.end();
    if (!(await isSilent(ms + LAST_CHANCE_MS))) return;
    this.#cluster.moveTo(standby);
    link.abandon();
  }

  /**
   * Ends the quiet if the node takes a new connection. The checks on the old one may wait behind a
   * large response, which no request foretells.
   * @param {OpenRoute} route
   * @param {Scope} scope
   */
  async #connectAfresh({ endpoint, link }, scope) {
    await scope.sleep(this.#patienceMs / 2, false);
    await probe(scope, endpoint.address, link.files, ignore);
    link.quietSince = performance.now();
  }
}

module.exports = { Lookout };

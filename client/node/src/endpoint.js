// One address of a node: its links, and the making of new ones [L-1].
'use strict';

const { Link } = require('./link');
const { HandshakeError, probe } = require('./probe');
const { startTimer } = require('./scope');

/** @import { Interceptor } from '../types' */
/** @import { Address } from './address' */
/** @import { TlsFiles } from './credentials' */
/** @import { Scope } from './scope' */

// After so long a further connection is begun beside the first, whose packets may have been lost.
const DIAL_PATIENCE_MS = 1000;
const DIAL_MAX_MS = 10_000;
// A link takes two handshakes, and a node allows 20 s for each. A busy process that gave up sooner
// would throw all its work away, again and again. A host that says nothing gets only the first.
const HANDSHAKE_MAX_MS = 20_000;
// A sole address may be a balancer's. Only a further connection leads past a frozen node there.
const SOLE_PATIENCE_MS = 5000;
// A link is kept the longer, the longer it took to make. In a burst of handshakes, replacing it
// would slow down the others, whose calls would then time out too.
const KEPT_PER_WAIT = 10;
const KEPT_MIN_MS = 1000;
const KEPT_MAX_MS = 10_000;
const REDIAL_FIRST_MS = 25;
const REDIAL_MAX_MS = 400;
// A node takes 1,024 calls on a connection, and lets further ones wait without a word [L-12].
const LASTING_CALLS_MAX = 500;
// A host that hangs up in this many handshakes in a row refuses them.
const HANG_UPS_MAX = 3;

class Endpoint {
  avoidedUntil = 0;
  /** The last connection has failed in a way that another try will not change. */
  refusesHandshake = false;
  /** @type {Link[]} */
  #links = [];
  /** @type {{files: TlsFiles | undefined, done: Promise<void>, renewAt: number} | undefined} */
  #dial;
  #failures = 0;
  #hangUps = 0;
  #retired = false;
  #scope;
  #interceptors;
  #forget;

  /**
   * @param {Address} address
   * @param {Scope} scope is that of the client.
   * @param {Interceptor[]} interceptors
   */
  constructor(address, scope, interceptors) {
    this.address = address;
    this.#scope = scope;
    this.#interceptors = interceptors;
    this.#forget = scope.onEnd(() => this.retire());
  }

  /** Closes the links when their calls have ended, and keeps no further ones. */
  retire() {
    this.#retired = true;
    this.#forget?.();
    for (const link of this.#links.splice(0)) link.retire();
  }

  /**
   * Returns a link that can take a call now.
   * @param {TlsFiles | undefined} files
   * @param {boolean} lasting
   * @returns {Link | undefined}
   */
  link(files, lasting) {
    for (const link of this.#links) {
      if (link.files !== files || !link.usable) {
        link.retire();
        this.#links = this.#links.filter((other) => other !== link);
      } else if ((link.forLasting ?? lasting) === lasting && link.lasting < LASTING_CALLS_MAX) {
        link.forLasting = lasting;
        return link;
      }
    }
    return undefined;
  }

  /**
   * Returns a link on which the node has answered, whichever calls it carries.
   * @param {TlsFiles | undefined} files
   */
  provenLink(files) {
    return this.#links.find((link) => link.answered && link.files === files && link.usable);
  }

  /**
   * Returns any link that is established, and does not decide which calls it carries.
   * @param {TlsFiles | undefined} files
   */
  anyLink(files) {
    return this.#links.find((link) => link.files === files && link.usable);
  }

  /**
   * Makes a link. Calls share one try, and also its error for a short while.
   * @param {TlsFiles | undefined} files
   * @param {boolean} sole The client has no other address.
   */
  dial(files, sole = false) {
    const now = performance.now();
    if (this.#dial && this.#dial.files === files && now < this.#dial.renewAt)
      return this.#dial.done;
    const onTaken = () => {
      // A further handshake would only lengthen the line in which this one waits.
      if (files) dial.renewAt = now + (sole ? SOLE_PATIENCE_MS : 2 * HANDSHAKE_MAX_MS);
    };
    const done = this.#connect(files, onTaken).then(
      () => {
        this.#failures = this.#hangUps = 0;
        this.refusesHandshake = false;
        this.#dial = undefined;
      },
      (error) => {
        const inHandshake = error instanceof HandshakeError;
        this.#hangUps = inHandshake ? this.#hangUps + 1 : 0;
        this.refusesHandshake = inHandshake && (!error.hungUp || this.#hangUps >= HANG_UPS_MAX);
        const pause = Math.min(REDIAL_FIRST_MS * 2 ** this.#failures++, REDIAL_MAX_MS);
        dial.renewAt = performance.now() + pause;
        throw error;
      },
    );
    const dial = { files, done, renewAt: now + DIAL_PATIENCE_MS };
    this.#dial = dial;
    return done;
  }

  /**
   * @param {TlsFiles | undefined} files
   * @param {() => void} onTaken
   */
  async #connect(files, onTaken) {
    const began = performance.now();
    const scope = this.#scope.child();
    const giveUp = () => scope.end(new Error('it does not answer'));
    const limitMs = files ? HANDSHAKE_MAX_MS : DIAL_MAX_MS;
    let stop = startTimer(limitMs, giveUp, false);
    /** @type {Link | undefined} */
    let link;
    try {
      const ip = await probe(scope, this.address, files, onTaken);
      stop();
      stop = startTimer(limitMs, giveUp, false);
      link = new Link(ip, this.address, files, this.#interceptors);
      await link.connect(scope);
      scope.check();
      const keptMs = Math.min(KEPT_PER_WAIT * (performance.now() - began), KEPT_MAX_MS);
      link.keptUntil = performance.now() + Math.max(keptMs, KEPT_MIN_MS);
      // A try that began later may have been faster.
      const roomy = this.#links.filter(
        (other) => other.files === files && other.usable && other.lasting < LASTING_CALLS_MAX,
      );
      const kinds = new Set(roomy.map((other) => other.forLasting));
      if (kinds.has(undefined) || kinds.size > 1 || this.#retired) link.retire();
      else this.#links.push(link);
    } catch (error) {
      link?.retire();
      throw error;
    } finally {
      stop();
      scope.end();
    }
  }
}

module.exports = { DIAL_PATIENCE_MS, Endpoint, LASTING_CALLS_MAX };

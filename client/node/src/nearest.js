// Finds the nearest endpoint by timing health checks [L-25].
'use strict';

const { randomInt } = require('node:crypto');
const { startTimer } = require('./scope');

/** @import { Credentials } from './credentials' */
/** @import { Endpoint } from './endpoint' */
/** @import { Scope } from './scope' */
/** @import { Method } from './wire' */

const MARGIN_MS = 1;
const CHECKS = 3;
const ENDPOINT_MS = 3000;
const EMPTY = Buffer.alloc(0);
const SERVING = Buffer.from([8, 1]);
/** @type {Method} */
const HEALTH_CHECK = {
  path: '/grpc.health.v1.Health/Check',
  encode: () => EMPTY,
  decode: (bytes) => ({ serves: bytes.equals(SERVING) }),
};

/**
 * Gives `Infinity` unless the node says that it serves.
 * @param {Endpoint} endpoint
 * @param {Credentials} credentials
 * @param {Scope} parent
 */
async function roundTrip(endpoint, credentials, parent) {
  parent.check();
  const scope = parent.child();
  const stop = startTimer(ENDPOINT_MS, () => scope.end(new Error('it does not answer')), false);
  try {
    if (!endpoint.link(credentials.tls, false)) await scope.race(endpoint.dial(credentials.tls));
    let least = Infinity;
    for (let check = 0; check < CHECKS; check++) {
      const link = endpoint.link(credentials.tls, false);
      const began = performance.now();
      const answer = await link?.unary(HEALTH_CHECK, EMPTY, credentials, ENDPOINT_MS, scope);
      if (!answer?.serves) return Infinity;
      least = Math.min(least, performance.now() - began);
    }
    return least;
  } catch {
    return Infinity;
  } finally {
    stop();
    scope.end();
  }
}

/**
 * @param {Endpoint} present
 * @param {Endpoint[]} others is used up.
 * @param {Credentials} credentials
 * @param {Scope} scope
 * @param {(nearer: Endpoint) => void} moveTo
 */
async function searchNearest(present, others, credentials, scope, moveTo) {
  let least = await roundTrip(present, credentials, scope);
  while (others.length > 0 && least > MARGIN_MS && least < Infinity) {
    const [other] = others.splice(randomInt(others.length), 1);
    const ms = await roundTrip(other, credentials, scope);
    if (2 * ms + MARGIN_MS >= least) continue;
    least = ms;
    moveTo(other);
  }
}

module.exports = { EMPTY, HEALTH_CHECK, searchNearest };

// An endpoint as the user has given it. Each address of its name is an endpoint of its own [L-1].
'use strict';

const { lookup } = require('node:dns/promises');
const { isIP } = require('node:net');
const { Endpoint } = require('./endpoint');

/** @import { Interceptor } from '../types' */
/** @import { Address } from './address' */
/** @import { Scope } from './scope' */

const LOOKUP_INTERVAL_MS = 1000;

class Name {
  #nextLookupAt = 0;
  #scope;
  #interceptors;

  /**
   * @param {Address} address
   * @param {Scope} scope is that of the client.
   * @param {Interceptor[]} interceptors
   */
  constructor(address, scope, interceptors) {
    this.address = address;
    this.needsLookups = !isIP(address.host);
    /** With at most one address, there is one endpoint without an `ip`. */
    this.endpoints = [new Endpoint(address, scope, interceptors)];
    this.#scope = scope;
    this.#interceptors = interceptors;
  }

  /** Renews the endpoints if a lookup is due and succeeds, and says whether it has. */
  async lookUp() {
    const now = performance.now();
    if (!this.needsLookups || now < this.#nextLookupAt) return false;
    this.#nextLookupAt = Infinity;
    const found = await lookup(this.address.host, { all: true }).catch(() => []);
    this.#nextLookupAt = now + LOOKUP_INTERVAL_MS;
    if (found.length === 0 || this.#scope.ended) return false;
    /** @type {Set<string | undefined>} */
    let ips = new Set(found.map((each) => each.address));
    if (ips.size === 1) ips = new Set([undefined]);
    const former = this.endpoints;
    this.endpoints = [];
    for (const endpoint of former) {
      if (ips.delete(endpoint.address.ip)) this.endpoints.push(endpoint);
      else endpoint.retire();
    }
    for (const ip of ips) {
      const place = Math.floor(Math.random() * (this.endpoints.length + 1));
      const endpoint = new Endpoint({ ...this.address, ip }, this.#scope, this.#interceptors);
      this.endpoints.splice(place, 0, endpoint);
    }
    return true;
  }
}

module.exports = { Name };

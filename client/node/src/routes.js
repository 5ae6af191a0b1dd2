// Remembers which node leads the range of a key, and reads that from a lookup [L-17]. It uses no
// network.
'use strict';

const { joinAddress, parseAddress } = require('./address');
const { EMPTY, toBigInt, toBuffer, toTexts } = require('./wire');

/** @import { Address } from './address' */
/** @import { Message } from './wire' */

/**
 * It reaches from its start to that of the next one. The leader is empty if it is unknown.
 * @typedef {{start: Buffer, leader: string, due: number}} KeyRoute
 */

const TRUST_MS = 500;
// Beyond this size the client forgets all routes, and learns anew those that it uses.
const BYTES_MAX = 16 << 20;
const ROUTE_BYTES = 128;
const COLLECTION_ID_BYTES = 8;
/** @type {KeyRoute} */
const UNKNOWN = { start: EMPTY, leader: '', due: 0 };

/**
 * Compares in JavaScript, because a call of `Buffer.compare` costs more than a short key does.
 * @param {Buffer} key
 * @param {Buffer} bound
 */
function isBelow(key, bound) {
  const shared = Math.min(key.length, bound.length);
  for (let i = 0; i < shared; i++) if (key[i] !== bound[i]) return key[i] < bound[i];
  return key.length < bound.length;
}

/**
 * @param {KeyRoute[]} table
 * @param {Buffer} key
 */
function indexOf(table, key) {
  let low = 0;
  for (let high = table.length; high - low > 1; ) {
    const middle = (low + high) >>> 1;
    if (isBelow(key, table[middle].start)) high = middle;
    else low = middle;
  }
  return low;
}

class Routes {
  /**
   * The first route of each collection has an empty start.
   * @type {Map<string, KeyRoute[]>}
   */
  #tables = new Map();
  #bytes = 0;

  /**
   * @param {string} collection
   * @param {Buffer} key
   */
  find(collection, key) {
    const table = this.#tables.get(collection);
    return table ? table[indexOf(table, key)] : UNKNOWN;
  }

  /**
   * Gives an interval its leader, and says whether that is news.
   * @param {string} collection
   * @param {Buffer[]} interval has an empty end if there is none.
   * @param {string} leader
   */
  learn(collection, [start, end], leader, now = performance.now()) {
    if (this.#bytes > BYTES_MAX) {
      this.#tables.clear();
      this.#bytes = 0;
    }
    const table = this.#tables.get(collection) ?? [UNKNOWN];
    this.#tables.set(collection, table);
    let first = indexOf(table, start);
    if (!table[first].start.equals(start)) first++;
    const last = end.length > 0 ? indexOf(table, end) : table.length - 1;
    const fresh = [{ start, leader, due: now + TRUST_MS }];
    if (end.length > 0) fresh.push({ ...table[last], start: end });
    const former = table.splice(first, last + 1 - first, ...fresh);
    const isSame = (/** @type {KeyRoute} */ route, /** @type {number} */ index) =>
      route.leader === fresh[index].leader && route.start.equals(fresh[index].start);
    if (former.length === fresh.length && former.every(isSame)) return false;
    this.#bytes += ROUTE_BYTES + start.length + end.length;
    return true;
  }
}

/**
 * Returns the keys of a lookup's range. A bound in another collection does not limit this one.
 * @param {Message} lookup
 */
function intervalOf({ route: { range } }) {
  const collection = toBigInt(range.collectionId);
  return [range.startKey, range.endKey].map(toBuffer).map((full) => {
    const inside = full.length >= COLLECTION_ID_BYTES && full.readBigUInt64BE() === collection;
    // A copy does not keep the whole answer in memory.
    return inside ? Buffer.from(full.subarray(COLLECTION_ID_BYTES)) : EMPTY;
  });
}

/** @param {Message | undefined} store */
function addressOf(store) {
  try {
    return parseAddress(store?.clientAddress);
  } catch {
    return undefined;
  }
}

/** @param {Message} lookup */
function leaderOf({ route, stores }) {
  const id = toBigInt(route.leaderStoreId);
  return addressOf(stores.find((/** @type {Message} */ each) => toBigInt(each.storeId) === id));
}

/**
 * Returns the addresses of the stores and of their nodes, whose stores' ports are adjacent.
 * @param {Message} lookup
 * @returns {Address[]}
 */
function addressesIn({ stores }) {
  return stores.flatMap((/** @type {Message} */ store) => {
    const address = addressOf(store);
    if (!address) return [];
    const labels = toTexts(store.locality);
    const number = Number(labels['rasputin/store-number']);
    if (!('rasputin/node' in labels && number > 1)) return [address];
    const port = address.port - number + 1;
    return [address, { host: address.host, port, text: joinAddress(address.host, port) }];
  });
}

module.exports = { Routes, addressesIn, intervalOf, isBelow, leaderOf };

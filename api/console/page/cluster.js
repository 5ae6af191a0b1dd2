// Says what the node's answers mean.

import {keyText} from './text.js';

export const META_COLLECTION = '1';

const TYPES = {
  COLLECTION_TYPE_KV: {name: 'keys and values', items: 'keys'},
  COLLECTION_TYPE_CLIENT_LEASES: {name: 'client leases', items: 'leases'},
  COLLECTION_TYPE_LOG: {name: 'log', items: 'streams', escaped: true},
  COLLECTION_TYPE_OBJECT: {name: 'objects', items: 'objects', escaped: true},
  COLLECTION_TYPE_TIMESERIES: {name: 'time series', items: 'metrics', escaped: true},
  COLLECTION_TYPE_ETCD: {name: 'keyspace of etcd', items: 'keys', escaped: true},
};

export const requestsOf = (load) => load ? load.reads_per_second + load.writes_per_second : 0;

// The names of all collections that this page has seen, by their ids.
const formerNames = new Map();

// A full key begins with 8 bytes for its collection. One in another collection is an open bound.
function userKey(fullKey, collectionId) {
  const bytes = atob(fullKey ?? '');
  const id = [...bytes.slice(0, 8)].reduce((n, byte) => 256n * n + BigInt(byte.charCodeAt(0)), 0n);
  return String(id) === collectionId ? bytes.slice(8) : '';
}

export const boundsOf = (range) =>
  [range.start_key, range.end_key].map((key) => userKey(key, range.collection_id));

// The beginning of something that has ended would only repeat its reason.
export function withoutEndedBeginnings(decisions) {
  return decisions.filter((one) => !/BEGUN/.test(one.outcome) || !decisions.some((end) =>
    end.range_id === one.range_id && end.kind === one.kind && end.at_ms - one.at_ms >= 0 &&
        /DONE|FAILED/.test(end.outcome)));
}

export class Cluster {
  #byId;
  #uses;

  constructor(feeds) {
    this.overview = feeds.overview.data;
    this.stores = this.overview?.stores ?? [];
    this.collections = feeds.collections.data?.collections ?? [];
    this.keysHidden = Object.values(feeds).some((feed) => feed.data && feed.keysHidden);
    // Ages are measured by the node's clock, because the browser's may be wrong.
    this.nowMs = Date.now() +
        (this.overview ? this.overview.now_ms - feeds.overview.receivedMs : 0);
    this.#byId = new Map(this.collections.map((one) => [one.id, one]));
    this.#uses = new Map(this.overview?.collections.map((one) => [one.collection_id, one]));
    for (const {id, name} of this.collections) formerNames.set(id, name);
  }

  get silentStoreIds() {
    return this.stores.filter((one) => !one.reachable).map((one) => one.store.store_id);
  }

  // Returns undefined while the list of collections is not known.
  collection(id) {
    return this.#byId.get(id);
  }

  holdsLeases(id) {
    return this.collection(id)?.type === 'COLLECTION_TYPE_CLIENT_LEASES';
  }

  isDropped(id) {
    return !this.collection(id) && this.#uses.get(id)?.dropped;
  }

  nameOf(id) {
    if (id === META_COLLECTION) return 'directory';
    const name = formerNames.get(id) || `collection ${id}`;
    const mergedAway = formerNames.has(id) && !this.collection(id) && !this.#uses.has(id);
    return mergedAway || this.isDropped(id) ? `${name} (dropped)` : name;
  }

  typeOf(id) {
    if (id === META_COLLECTION) return {name: 'internal', items: 'keys'};
    return TYPES[this.collection(id)?.type] ?? {name: '', items: 'keys'};
  }

  // In logs, objects and time series, a key is a name and a position (kv/format/item_key.h).
  boundText(id, key) {
    const end = this.typeOf(id).escaped ? key.indexOf('\x00\x01') : -1;
    if (end < 0) return keyText(key);
    const name = keyText(key.slice(0, end).replaceAll('\x00\xff', '\x00'));
    return end + 2 < key.length ? `${name} (part)` : name;
  }
}

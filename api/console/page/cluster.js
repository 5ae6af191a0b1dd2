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

// The beginning of something that has ended would only repeat its reason.
export function withoutEndedBeginnings(decisions) {
  return decisions.filter((one) => !/BEGUN/.test(one.outcome) || !decisions.some((end) =>
    end.range_id === one.range_id && end.kind === one.kind && end.at_ms - one.at_ms >= 0 &&
        /DONE|FAILED/.test(end.outcome)));
}

export class Cluster {
  #byId;

  constructor(feeds) {
    this.overview = feeds.overview.data;
    this.stores = this.overview?.stores ?? [];
    this.collections = feeds.collections.data?.collections ?? [];
    this.keysHidden = Object.values(feeds).some((feed) => feed.data && feed.keysHidden);
    // Ages are measured by the node's clock, because the browser's may be wrong.
    this.nowMs = Date.now() +
        (this.overview ? this.overview.now_ms - feeds.overview.receivedMs : 0);
    this.#byId = new Map(this.collections.map((one) => [one.id, one]));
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

  nameOf(id) {
    return id === META_COLLECTION ? 'directory' : this.collection(id)?.name || `collection ${id}`;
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

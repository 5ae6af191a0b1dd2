// A program of version 0.3.0 that implements, builds and takes apart the types of the Node library.

import type * as api from 'rasputin-client';
import { Client } from 'rasputin-client';

const done = async () => {};

export const collections: api.Collections = { create: done, drop: done };

export const producer: api.Producer = {
  appended: 0,
  send: done,
  flush: done,
  close: done,
  [Symbol.asyncDispose]: done,
};

export function deliveryAt(position: api.LogPosition): api.Delivery {
  return { partition: 0, records: [], position };
}

const transaction: api.Transaction = {
  get: async () => null,
  scan: async () => [],
  set() {},
  delete() {},
  require() {},
  setPosition() {},
};

function writes(operation: api.CommitOperation): boolean {
  switch (operation.type) {
    case 'get':
      return false;
    case 'set':
    case 'delete':
      return true;
  }
}

export class Double extends Client {
  override async commit(commit: api.Commit): Promise<api.CommitResult> {
    const version = commit.operations?.some(writes) ? 1n : 0n;
    return { success: true, version, failedComparison: undefined, results: [] };
  }

  override async transaction<T>(body: (own: api.Transaction) => T | PromiseLike<T>): Promise<T> {
    return body(transaction);
  }
}

export function valuesOf(query: api.QueryOptions) {
  return query.conditions?.flatMap((condition) => condition.values);
}

// Version 0.4.0 added the types below.

export const logger: api.Logger = { debug() {}, info() {}, warn() {} };

const split: api.SplitThresholds = {};
const level: api.Level = { intervalMs: 1000 };
const keyspace: api.KeyspaceSettings = {};
const settings: api.CollectionSettings = { split, levels: [level], keyspace };

const info: api.CollectionInfo = {
  id: 1n,
  name: 'orders',
  type: 'kv',
  ready: true,
  dropping: false,
  overQuota: false,
  options: settings,
};

export const catalog: api.Catalog = {
  ...collections,
  get: async () => info,
  list: async () => ({ collections: [info], incomplete: false }),
  update: async () => info,
};

export function runBody(body: api.TransactionBody<void>) {
  const full: api.FullTransaction = { ...transaction, add() {}, append() {} };
  return body(full);
}

const add: api.AddOperation = { type: 'add', key: 'sum', amount: 1 };
const append: api.LogAppend = { collection: 'events', stream: 'orders', records: [] };
export const fullCommit: api.FullCommit = { operations: [add], appends: [append] };

export function changes(commit: api.FullCommit) {
  return commit.operations?.some((one) => one.type === 'add' || writes(one));
}

export function sumOf(result: api.SetResult): api.AddResult {
  return { ...result, sum: 1n };
}

export function startOf(stream: Buffer): api.LogAppended {
  return { collection: 'events', stream, partition: 0, firstOffset: 0n };
}

export const pattern: api.LabelPattern = { label: 'zone', pattern: 'a.*' };
export const countAll: api.CountOptions = {};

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

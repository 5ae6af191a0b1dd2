// The types for a copy in memory of the keys with a prefix.

import type { Bytes, CallOptions, InCollection } from './basics';
import type { RasputinError } from './errors';

/** The options of a cache. The timeout applies to each call, and the signal closes the cache. */
export interface CacheOptions extends CallOptions, InCollection {
  /** The cache has the keys that begin with these bytes. The default is all keys. */
  prefix?: Bytes | undefined;
  /**
   * Beyond about this size, the cache stops for good with a `ResourceExhaustedError`. The default
   * is 1 GiB. While it loads a new snapshot, it holds the old state too.
   */
  bytesMax?: number | undefined;
}

/**
 * Shows whole transactions and never goes back, but may lag. During an outage it keeps its state,
 * and if the history is gone by then, it loads a new snapshot. A value that expires is hidden from
 * then on by this machine's clock. An open cache keeps the process alive.
 *
 * Reads throw the cause once the cache is too large, and while it lacks its right or collection.
 */
export interface Cache extends AsyncDisposable {
  /** The cache has every change up to this version. */
  readonly version: bigint;
  /** This says why the cache does not follow at present. It keeps trying unless it is too large. */
  readonly error: RasputinError | undefined;
  /** Returns a copy of the value of a key, or `null` if it does not exist. */
  get(key: Bytes): Buffer | null;
  /** Returns the keys with a prefix in order, all of one state. It looks at each cached key. */
  rows(prefix?: Bytes): { key: Buffer; value: Buffer }[];
  /** Waits for the write of a version. It is false if `waitMs` ends first, or the cache stops. */
  waitFor(
    version: bigint,
    options?: Pick<CallOptions, 'signal'> & { waitMs?: number | undefined },
  ): Promise<boolean>;
  /** Stops following. Reads then throw a `ClosedError`. */
  close(): Promise<void>;
}

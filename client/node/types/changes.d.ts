// The types for subscriptions and for waiting on changes.

import type { Bytes, CallOptions, InCollection, Interval } from './basics';

/** The options of a subscription. */
export interface SubscribeOptions extends Interval, CallOptions {
  /** The changes above this version are delivered. It is not 0. The default is from now on. */
  after?: bigint | undefined;
  /** Only the changes of each key are ordered. Those above the mark may come twice. */
  byKey?: boolean | undefined;
  /** The changes come without values. */
  keysOnly?: boolean | undefined;
}

/** One write or deletion. */
export interface Change {
  key: Buffer;
  /** The changes of one transaction have the same version. */
  version: bigint;
  deleted: boolean;
  /** The new value is `undefined` for a deletion, and with `keysOnly`. */
  value: Buffer | undefined;
  /** The key is absent from this version on, without a further change. */
  expires: bigint | undefined;
  /** This is the lease of the key, if it has one. */
  lease: bigint | undefined;
  /** This names the changed part of a stream or a metric. It is empty for plain keys. */
  position: Buffer;
}

/** Some changes, or only a new mark. */
export interface ChangeBatch {
  changes: Change[];
  /** Every change up to this version has been delivered. Pass it as `after` to resume. */
  completeTo: bigint;
}

/** The options of a watch. */
export interface WatchOptions extends CallOptions, InCollection {}

/** Says what to wait for: one key, or else an interval. */
export interface WaitOptions extends Interval, CallOptions {
  key?: Bytes | undefined;
  /** The wait is for a change above this version, which is not 0. The default is from now on. */
  after?: bigint | undefined;
  /** The wait ends after this time. The default is never. */
  waitMs?: number | undefined;
}

/** Says how a wait has ended. */
export interface WaitResult {
  /** Something may have changed, so read again. It is false if the time ran out. */
  changed: boolean;
  /** Pass this as `after` to wait on. */
  version: bigint;
}

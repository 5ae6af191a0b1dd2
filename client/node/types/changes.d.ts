// The types for subscriptions and for waiting on changes.

import type { Bytes, CallOptions, Cursor, InCollection, Interval } from './basics';

/** A subscription begins now, unless one of `after`, `afterVersion` and `name` is given. */
export interface SubscribeOptions extends Interval, CallOptions {
  /**
   * The changes behind this position of a batch are delivered. A position of another cluster,
   * collection or history gives a `HistoryGoneError`.
   * @advice save the position of each batch, and pass the version of a snapshot as afterVersion
   */
  after?: string | undefined;
  /** The changes above this version, such as that of a snapshot, are delivered. It is not 0. */
  afterVersion?: bigint | undefined;
  /**
   * The subscription goes on at the stored position of this named subscriber, and takes the name
   * over from any earlier one. The interval must be that of the subscriber.
   */
  name?: string | undefined;
  /** Each change also has what its key held before. This needs a collection of the type `kv`. */
  previous?: boolean | undefined;
  /** Only the changes of each key are ordered. Those above the mark may come twice. */
  byKey?: boolean | undefined;
  /** The changes come without values. */
  keysOnly?: boolean | undefined;
}

/** One write or deletion. */
export interface Change {
  key: Buffer;
  /** The changes of one transaction have the same version, which others may share. */
  version: bigint;
  deleted: boolean;
  /** The key was deleted because it had expired. */
  expired: boolean;
  /** The new value is `undefined` for a deletion, and with `keysOnly`. */
  value: Buffer | undefined;
  /** The key is absent from this version on. The change that says so comes later. */
  expires: bigint | undefined;
  /** This is the lease of the key, if it has one. */
  lease: bigint | undefined;
  /** This names the changed part of a stream or a metric. It is empty for plain keys. */
  position: Buffer;
  /** The changes of one transaction have the same number. It is `undefined` outside of one. */
  transaction: bigint | undefined;
  /** With the option `previous`, this is what the key held before, unless it was absent. */
  previous: PreviousValue | undefined;
}

/** A value that a change has replaced or deleted. It may have expired before that. */
export interface PreviousValue {
  /** The value is `undefined` with `keysOnly`. */
  value: Buffer | undefined;
  /** This is the version of its write. */
  version: bigint;
  expires: bigint | undefined;
  lease: bigint | undefined;
}

/** Some changes, or only a new mark. */
export interface ChangeBatch {
  changes: Change[];
  /** Every change up to this version has been delivered. */
  completeTo: bigint;
  /** Save this text once the batch is processed, and pass it as `after` to resume. */
  position: string;
}

/** The batches of a subscription. With a name, changes come again until they are acknowledged. */
export interface Subscription extends Cursor<ChangeBatch> {
  /**
   * Marks a batch of this subscription, and all earlier ones, as processed. You may call it while
   * the next batch is awaited. The cluster gets the newest mark about once a second and at the
   * closing, and after that at once. It needs a name. If another subscription has taken that over,
   * this one ends with a `FailedPreconditionError`.
   */
  acknowledge(batch: ChangeBatch, options?: CallOptions): Promise<void>;
}

/** A subscription that a program may await, like any `Beginning`. It then has its name, too. */
export interface BeginningSubscription extends Subscription, Promise<Subscription> {}

/** A subscriber whose position the cluster stores. */
export interface Subscriber {
  name: string;
  /** This user has made it. It is empty in a cluster without users. */
  user: string;
  /** Both bounds of the interval are empty for a subscriber of another user. */
  start: Buffer;
  end: Buffer;
  /** It has acknowledged every change up to this version. */
  completeTo: bigint;
  /** This is the age of that version. */
  lagMs: number;
}

/** The options of a new subscriber. */
export interface CreateSubscriberOptions extends Interval, CallOptions {
  /**
   * The subscriber begins behind this position of a batch. The default is from now on.
   * @advice pass the position of a batch of a subscription
   */
  after?: string | undefined;
}

/** The options of the removal of a subscriber. */
export interface RemoveSubscriberOptions extends CallOptions, InCollection {
  /** The subscriber is that of this user instead of the caller's, which needs `operate`. */
  user?: string | undefined;
}

/** The calls for named subscribers. A name belongs to its user and its collection. */
export interface Subscribers {
  /**
   * Makes a subscriber in a collection that retains its history. The name has 1 to 64 letters,
   * digits, dots, hyphens and underscores. One that is in use gives an `AlreadyExistsError`.
   */
  create(name: string, options?: CreateSubscriberOptions): Promise<Subscriber>;
  /** Lists the caller's subscribers, or with the right `inspect` those of all users. */
  list(options?: CallOptions & InCollection): Promise<Subscriber[]>;
  /** Removes a subscriber with its position, and says whether it existed. */
  remove(name: string, options?: RemoveSubscriberOptions): Promise<boolean>;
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

// The types for single keys, scans, batches and pipelines.

import type { Bytes, CallOptions, Cursor, InCollection, Interval } from './basics';
import type { RasputinError } from './errors';

/** The state of a key that exists. */
export interface Entry {
  key: Buffer;
  value: Buffer;
  /** This is the version of the last write. */
  version: bigint;
  /** The key is absent from this version on, if it expires. */
  expires: bigint | undefined;
  /** The key is deleted when this lease ends, if it has one. */
  lease: bigint | undefined;
}

/** The state of a key whose value may have been left out. */
export interface PartialEntry extends Omit<Entry, 'value'> {
  /** The value is `undefined` if it is not available. */
  value: Buffer | undefined;
}

/** Reads are linearizable unless these options ask for another state. */
export interface ReadOptions extends CallOptions, InCollection {
  /** The read sees the state at this version, which a snapshot holds. */
  at?: bigint | undefined;
  /** Any replica may answer from a state that is at most this old. */
  stalenessMs?: number | undefined;
  /** The leader asks a quorum first, so that the read relies on no clock. */
  readIndex?: boolean | undefined;
  /** The read waits for this version, such as that of a leader-only acknowledgement. */
  atLeastVersion?: bigint | undefined;
}

/** Gives a value a time to live. */
export interface Expiry {
  /** The value expires after this time, which must be above 0. */
  expiresAfterMs?: number | undefined;
}

/** Ties a key to a lease. */
export interface Leased {
  /** The key is deleted when the lease with this id ends. */
  lease?: bigint | undefined;
}

/** Updates a value without changing when it ends. */
export interface KeptExpiry {
  /**
   * A key that exists keeps its expiry and its lease, and `expiresAfterMs` applies only if the
   * write creates the key. Without that, a set of an absent key gives a `FailedPreconditionError`.
   * It excludes `lease`.
   */
  keepExpiry?: boolean | undefined;
}

/** Makes a write safe to repeat. Batches and producers refuse this. */
export interface Idempotent {
  /**
   * This names the write with at most 256 bytes, such as the number of an order. For 24 hours after
   * a success, a repeat from any process of the same user changes nothing and gets the first
   * answer. Another write under that name, or a repeated transaction, gets `AlreadyExistsError`.
   */
  idempotencyKey?: string | undefined;
}

/** Says when a write may be answered. */
export interface Durability {
  /** The answer waits for a quorum, even if the collection allows leader-only acknowledgements. */
  quorum?: boolean | undefined;
}

/** The options of a set. */
export interface SetOptions
  extends CallOptions,
    InCollection,
    Expiry,
    Leased,
    Durability,
    KeptExpiry,
    Idempotent {}

/** The result of a set. */
export interface SetResult {
  version: bigint;
  /** The write is durable at the leader only, as its collection allows. */
  early: boolean;
}

/** A compare-and-set expects a value, a version, or that the key is absent. */
export type Expectation =
  | { expectedValue: Bytes; expectedVersion?: never; expectedAbsent?: never }
  | { expectedVersion: bigint; expectedValue?: never; expectedAbsent?: never }
  | { expectedAbsent: true; expectedValue?: never; expectedVersion?: never };

/** The options of a compare-and-set hold exactly one expectation. */
export type CompareAndSetOptions = Expectation &
  CallOptions &
  InCollection &
  Expiry &
  Leased &
  KeptExpiry &
  Idempotent;

/** Says whether the value was written, and what the key holds now. */
export interface CompareAndSetResult {
  success: boolean;
  /** The key exists. */
  found: boolean;
  /** This is the version of the key, if it exists. */
  version: bigint | undefined;
  /** This is the value of the key, if it exists and the value is available. */
  value: Buffer | undefined;
  /** The value is not available, because it was too large for the answer to a repeat or batch. */
  valueOmitted: boolean;
}

/** The options of a delete. */
export interface DeleteOptions extends CallOptions, InCollection, Idempotent {}

/** Says what a delete has removed. */
export interface DeleteResult {
  /** The key existed. Otherwise the versions and the value are `undefined`. */
  found: boolean;
  /** This is the version of the removal. */
  version: bigint | undefined;
  previousVersion: bigint | undefined;
  previousValue: Buffer | undefined;
  /** The value is not available, because it was too large for the answer to a repeat or batch. */
  valueOmitted: boolean;
}

/** The options of a scan. */
export interface ScanOptions extends Interval, ReadOptions {
  /** The scan has at most this many entries. The limit must be above 0. */
  limit?: number | undefined;
  /** The entries descend from the end of the interval, and `limit` counts from there. */
  reverse?: boolean | undefined;
  /** The entries come without values. */
  keysOnly?: boolean | undefined;
  /** The scan's version stays readable for ten minutes after its end, for a subscription. */
  snapshot?: boolean | undefined;
  /**
   * Each page has a moment of its own, as with `stalenessMs`, so the cluster keeps no old values
   * for the scan. It can then show a part of a transaction.
   */
  eachPage?: boolean | undefined;
  /** One page has at most this many entries. The default and the most is 1,000. */
  pageSize?: number | undefined;
}

/** The options of a count. */
export type CountOptions = Omit<ScanOptions, 'keysOnly' | 'reverse'>;

/**
 * The entries of an interval at one moment, in the order of their keys. The cluster keeps that
 * moment for a limited time while the reader pauses, and then the scan gives a `HistoryGoneError`.
 */
export interface Scan<T = Entry> extends Cursor<T> {
  /** This is the version of that moment, once the scan has begun. `eachPage` has none. */
  readonly version: bigint | undefined;
}

/** An operation of a batch or a commit cannot have these options of a single call. */
export interface NotInPart {
  /** @advice all operations share one request, so give it to the whole call or use a pipeline */
  timeoutMs?: never;
  /** @advice all operations share one request, so give it to the whole call or use a pipeline */
  signal?: never;
  /** @advice it names a whole request, so give it to a single call, a pipeline or a whole commit */
  idempotencyKey?: never;
}

/** A get of a batch or a commit cannot have these options of a single call. */
export interface NotInPartialGet {
  /** @advice the gets share one option, so give it to a whole batch, a single call or a pipeline */
  at?: never;
  /** @advice the gets share one option, so give it to a whole batch, a single call or a pipeline */
  readIndex?: never;
  /** @advice batches and commits read at the leaders, so use a single call or a pipeline */
  stalenessMs?: never;
  /** @advice batches and commits do not wait for a version, so use a single call or a pipeline */
  atLeastVersion?: never;
}

/** An operation of a batch cannot have these options of a single call. */
export interface NotInBatch extends NotInPart {
  /** @advice a batch stays in one collection, so give it to the whole batch or use a pipeline */
  collection?: never;
  /** @advice a batch cannot check a lease, so use a single call, a pipeline or a commit */
  lease?: never;
  /** @advice a batch has one answer, so give it to the whole batch, a single call or a pipeline */
  quorum?: never;
}

/** One operation of a batch. */
export type BatchOperation = NotInBatch &
  (
    | ({ type: 'get'; key: Bytes } & NotInPartialGet)
    | ({ type: 'set'; key: Bytes; value: Bytes } & Expiry & KeptExpiry)
    | ({ type: 'compareAndSet'; key: Bytes; value: Bytes } & Expectation & Expiry & KeptExpiry)
    | { type: 'delete'; key: Bytes }
  );

/** Maps each type of operation to its result. */
export interface ResultsByType {
  get: Entry | null;
  set: SetResult;
  compareAndSet: CompareAndSetResult;
  delete: DeleteResult;
}

/** The result or the error of one operation, in the form of `Promise.allSettled`. */
export type Settled<T> =
  { status: 'fulfilled'; value: T } | { status: 'rejected'; reason: RasputinError };

/** A batch has one outcome for each operation, in their order. */
export type BatchResults<T extends readonly BatchOperation[]> = {
  -readonly [I in keyof T]: Settled<ResultsByType[T[I]['type']]>;
};

/** The options of a batch. With `at`, it may have only gets. */
export interface BatchOptions
  extends CallOptions,
    InCollection,
    Durability,
    Pick<ReadOptions, 'at' | 'readIndex'> {}

/** The calls for single keys, which a client and a pipeline both have. */
export interface KeyCalls {
  /** Reads a key, and resolves to `null` if it does not exist. */
  get(key: Bytes, options?: ReadOptions): Promise<Entry | null>;
  /** Writes a key, whatever it held. */
  set(key: Bytes, value: Bytes, options?: SetOptions): Promise<SetResult>;
  /** Writes a key if it is as expected. A failed comparison is not an error. */
  compareAndSet(
    key: Bytes,
    value: Bytes,
    options: CompareAndSetOptions,
  ): Promise<CompareAndSetResult>;
  /** Removes a key. A missing key is not an error. */
  delete(key: Bytes, options?: DeleteOptions): Promise<DeleteResult>;
}

/** The options of a pipeline. */
export interface PipelineOptions extends CallOptions {
  /** Operations on one key may overtake each other, so that a busy key needs fewer round trips. */
  unordered?: boolean | undefined;
}

/**
 * Carries many operations on one stream, far faster than single calls. Operations on one key keep
 * their order. If a write fails, those that wait behind it give a `FailedPreconditionError`. After
 * an unknown outcome, so do all later ones on its key. The timeout of one that waits begins anew
 * with each success ahead of it.
 *
 * You need not keep their promises. If some fail that nobody has awaited, the next `flush` or
 * `close` rejects with the first error and the number of further ones. An unknown outcome comes
 * before all refusals.
 */
export interface Pipeline extends KeyCalls, AsyncDisposable {
  /**
   * Resolves when there is room for a further operation. Beyond 4,096 operations or 16 MiB
   * without a result, new ones wait in memory, and their timeouts have not yet begun.
   */
  ready(): Promise<void>;
  /** Waits for all operations that were started before. */
  flush(): Promise<void>;
  /** Refuses new operations, waits for all others, and ends the stream. */
  close(): Promise<void>;
}

// The types for commits, transactions and snapshots.

import type { Bytes, CallOptions, InCollection, Interval } from './basics';
import type {
  DeleteResult,
  Durability,
  Expiry,
  Idempotent,
  KeptExpiry,
  Leased,
  NotInPart,
  NotInPartialGet,
  PartialEntry,
  SetResult,
} from './keys';
import type { CopiedRecord, NewPosition, NewRecord } from './logs';

/** A key has this value or this version, or it is absent or present. */
export type Comparison = InCollection & { key: Bytes } & (
    | { value: Bytes }
    | { version: bigint }
    | { absent: true }
    | { present: true }
  );

/** One step of a commit. Gets see the state before its writes, which always reach a quorum. */
export type CommitOperation = InCollection &
  NotInPart &
  (
    | ({ type: 'get'; key: Bytes } & NotInPartialGet)
    | ({ type: 'set'; key: Bytes; value: Bytes } & Expiry & Leased & KeptExpiry & Durability)
    | { type: 'delete'; key: Bytes }
  );

/** A step of a commit that does what the client's `add` does. */
export interface AddOperation extends InCollection, Expiry, NotInPart {
  type: 'add';
  key: Bytes;
  amount: bigint | number;
}

/** The new position of a group of readers, which is set together with the writes of a commit. */
export interface LogPosition extends NewPosition {
  collection: string;
  stream: Bytes;
}

/** Records that are appended together with the writes of a commit. */
export interface LogAppend {
  collection: string;
  stream: Bytes;
  records: Iterable<NewRecord | CopiedRecord>;
  /** By default each record goes to the partition of its key, or to 0 without one. */
  partition?: number | undefined;
}

/** Says where the records of a commit begin in one partition. */
export interface LogAppended {
  collection: string;
  stream: Buffer;
  partition: number;
  firstOffset: bigint;
}

/** The result of an add, which is never early. */
export interface AddResult extends SetResult {
  sum: bigint;
}

/** Comparisons and operations that are executed as one, in any collections. */
export interface Commit<Operation = CommitOperation> {
  comparisons?: readonly Comparison[] | undefined;
  /** These run if all comparisons hold. */
  operations?: readonly Operation[] | undefined;
  /** These run if a comparison fails. */
  otherwise?: readonly Operation[] | undefined;
  /** These are set with `operations`. Their conditions count as further comparisons. */
  positions?: readonly LogPosition[] | undefined;
  /** These run with `operations`. Those of one partition keep their order. */
  appends?: readonly LogAppend[] | undefined;
}

/** A commit that may also add. */
export type FullCommit = Commit<CommitOperation | AddOperation>;

/** Says what a commit did. */
export interface CommitResult {
  /** All comparisons held. */
  success: boolean;
  /** All writes have this version. */
  version: bigint;
  /** Without `success`, this is the index of a comparison that failed. */
  failedComparison: number | undefined;
  /** There is one result for each operation of the branch that ran. */
  results: (PartialEntry | null | SetResult | DeleteResult | AddResult)[];
  /** There is one item for each partition that got records. The client always sets it. */
  appended?: LogAppended[];
  /** The idempotency key was used before, and this is the first result. The client sets it. */
  repeated?: boolean;
}

/** The options of a transaction. Its `collection` is the default of its reads and writes. */
export interface TransactionOptions extends CallOptions, InCollection, Idempotent {
  /**
   * The function reads one snapshot, runs exactly once, and may read without limit. A write or a
   * required condition gives a `FailedPreconditionError`.
   */
  readOnly?: boolean | undefined;
  /** With `readOnly`, the function may read only these. The default is `collection` alone. */
  collections?: readonly string[] | undefined;
}

/**
 * One run of a transaction. All its reads show one state of the store, together with its own
 * writes, which wait in memory for the commit. If an earlier read is out of date, a read rejects
 * with a `ConflictError`, and so do all later calls. Let it pass, and the function runs again.
 */
export interface Transaction {
  /** Reads the value of a key, and resolves to `null` if it does not exist. */
  get(key: Bytes, options?: InCollection): Promise<Buffer | null>;
  /**
   * Reads an interval in order, and protects it against new, changed and deleted keys. If the limit
   * stops it, the keys behind the last row are not protected.
   */
  scan(
    options?: Interval & { limit?: number | undefined; reverse?: boolean | undefined },
  ): Promise<{ key: Buffer; value: Buffer }[]>;
  /** Writes a key at the commit. `keepExpiry` keeps the expiry that its own writes have left. */
  set(key: Bytes, value: Bytes, options?: InCollection & Expiry & Leased & KeptExpiry): void;
  /** Removes a key at the commit. */
  delete(key: Bytes, options?: InCollection): void;
  /** Adds a condition. If it fails, the transaction ends with a `FailedPreconditionError`. */
  require(condition: Comparison): void;
  /** Sets the position of a group at the commit. Its conditions count as required ones. */
  setPosition(position: LogPosition): void;
}

/** The transaction that a client passes to its body, which has further calls. */
export interface FullTransaction extends Transaction {
  /** Reads many keys in one round trip, and resolves to their values in the same order. */
  getMany(keys: readonly Bytes[], options?: InCollection): Promise<(Buffer | null)[]>;
  /** Adds to a key at the commit, as the client's `add` does. It does not read the key. */
  add(key: Bytes, amount: bigint | number, options?: InCollection & Expiry): void;
  /** Appends records to a stream of a log at the commit. */
  append(
    collection: string,
    stream: Bytes,
    records: Iterable<NewRecord | CopiedRecord>,
    options?: Pick<LogAppend, 'partition'>,
  ): void;
}

/** The function that a transaction runs. */
export interface TransactionBody<T> {
  (transaction: FullTransaction): T | PromiseLike<T>;
  /** Every function has it. Naming it lets a subclass declare its body with a `Transaction`. */
  readonly name?: string;
}

/** The options of a snapshot. */
export interface SnapshotOptions extends CallOptions {
  /** The version stays readable for this long. The default is a minute, and the most is ten. */
  holdMs?: number | undefined;
}

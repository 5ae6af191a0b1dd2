// The client, from which all calls begin.

import type { Bytes, CallOptions, Cursor, InCollection, Interval } from './basics';
import type { Cache, CacheOptions } from './caches';
import type {
  BeginningSubscription,
  SubscribeOptions,
  Subscribers,
  WaitOptions,
  WaitResult,
  WatchOptions,
} from './changes';
import type { Catalog } from './collections';
import type {
  BatchOperation,
  BatchOptions,
  BatchResults,
  CompareAndSetOptions,
  CompareAndSetResult,
  CountOptions,
  DeleteOptions,
  DeleteResult,
  Entry,
  Expiry,
  Idempotent,
  KeyCalls,
  PartialEntry,
  Pipeline,
  PipelineOptions,
  ReadOptions,
  Scan,
  ScanOptions,
  SetOptions,
  SetResult,
} from './keys';
import type { Leases } from './leases';
import type { Election, Lock, LockOptions } from './locks';
import type { Logs } from './logs';
import type { Objects } from './objects';
import type { Timeseries } from './timeseries';
import type {
  CommitResult,
  FullCommit,
  SnapshotOptions,
  TransactionBody,
  TransactionOptions,
} from './transactions';

/** Takes the lines of a client. `console` and the usual logging packages have these methods. */
export interface Logger {
  /** An attempt is repeated. */
  debug(message: string): void;
  /** An outage has ended. */
  info(message: string): void;
  /** Calls have failed for three seconds, or a producer or a member has given up. */
  warn(message: string): void;
}

/** An `Interceptor` of `@grpc/grpc-js`. */
// biome-ignore lint/suspicious/noExplicitAny: The types of two copies of grpc-js would not match.
export type Interceptor = (options: any, nextCall: any) => any;

/** The options of a client. */
export interface ClientOptions {
  /**
   * Each is `host:port`. A host alone has the port 8880. An IPv6 address stands in brackets. One
   * string may list several, as in `a:1,b:2`.
   */
  endpoints: string | readonly string[];
  /**
   * A call has this time for all its attempts. The default is 10 seconds, but five minutes for the
   * batches of a producer, the operations of a pipeline, and a transaction that awaits its turn.
   */
  timeoutMs?: number | undefined;
  /** One attempt has this time. The default is 3 seconds. */
  attemptTimeoutMs?: number | undefined;
  /** A subscription or a reader of a log leaves a node that is silent for so long (10 seconds). */
  silenceTimeoutMs?: number | undefined;
  /**
   * This folder switches TLS on. It holds `ca.crt`.
   * Without a token it also holds `tls.crt` and `tls.key`.
   */
  certsDir?: string | undefined;
  /** This file holds a token. It needs `certsDir`. */
  tokenFile?: string | undefined;
  /**
   * This names the program in `rasputin top` and among slow calls. It has 1 to 64 letters, digits,
   * dots, hyphens and underscores.
   */
  tag?: string | undefined;
  /** The default writes to standard error, with debug lines only under `NODE_DEBUG=rasputin`. */
  logger?: Logger | undefined;
  /** These see each attempt. They may add metadata, but must leave the messages as they are. */
  interceptors?: readonly Interceptor[] | undefined;
  /**
   * Says whether calls on single keys go straight to the node that leads the key. By default they
   * do if an endpoint is a node's own address, and so not a proxy's.
   */
  routing?: boolean | undefined;
}

/**
 * A client of one cluster. A program needs only one, which any number of calls may use at once.
 * It repeats failed attempts at other nodes, and a repeated write takes effect once.
 *
 * Each call refuses what these declarations do not allow with an `InvalidArgumentError`, before it
 * sends anything. An option or argument that is `undefined` counts as left out.
 */
export class Client implements KeyCalls, AsyncDisposable {
  /** Checks the options and reads the credentials. The first call makes the connection. */
  constructor(options: ClientOptions);

  /** These calls create, describe, change and drop collections. */
  readonly collections: Catalog;
  /** These calls grant and end client leases. */
  readonly leases: Leases;
  /** These calls create, list and remove named subscribers. */
  readonly subscribers: Subscribers;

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
  /**
   * Adds to a decimal integer of 64 bits, and resolves to the sum. An absent key counts as 0, and
   * only then gets the expiry. Any other value, or an overflow, gives a `FailedPreconditionError`.
   */
  add(
    key: Bytes,
    amount: bigint | number,
    options?: CallOptions & InCollection & Expiry & Idempotent,
  ): Promise<bigint>;
  /** Counts the keys of an interval at one moment. The cluster sends only their number. */
  count(options?: CountOptions): Promise<number>;
  /**
   * Removes the keys of an interval that were written before the call, and resolves to their
   * number. It needs a prefix or a bound, and refuses an empty prefix or end. It works in steps, so
   * readers see its progress, and after an error some keys may be gone.
   */
  deleteInterval(options: Interval & CallOptions): Promise<number>;
  /** Reads the entries of an interval in order, as they were at one moment. */
  scan(options?: ScanOptions & { keysOnly?: false | undefined }): Scan<Entry>;
  /** Reads the entries of an interval in order. With `keysOnly` they have no values. */
  scan(options: ScanOptions): Scan<PartialEntry>;
  /** Executes up to 1,024 operations in any order and without atomicity. Each may fail alone. */
  batch<const T extends readonly BatchOperation[]>(
    operations: T,
    options?: BatchOptions,
  ): Promise<BatchResults<T>>;
  /** Makes a pipeline. The timeout applies to each of its operations, and the signal to all. */
  pipeline(options?: PipelineOptions): Pipeline;

  /** Executes comparisons and operations as one. A failed comparison is not an error. */
  commit(commit: FullCommit, options?: CallOptions & Idempotent): Promise<CommitResult>;
  /**
   * Runs `body`, commits its writes if nothing that it has read has changed, and resolves to its
   * result. After a conflict `body` runs again, so it should have no other effects. If it throws,
   * nothing is written. The timeout applies to each read and commit, and no run begins after it.
   * A run without writes needs no commit. Transactions that conflict on a key take turns of about
   * two seconds, the oldest first.
   */
  transaction<T>(body: TransactionBody<T>, options?: TransactionOptions): Promise<T>;
  /** Chooses one version for the intervals, and keeps it readable for `at` and `afterVersion`. */
  snapshot(intervals?: Interval | readonly Interval[], options?: SnapshotOptions): Promise<bigint>;
  /** Keeps the version of a snapshot readable for longer. */
  prolongSnapshot(
    version: bigint,
    intervals?: Interval | readonly Interval[],
    options?: SnapshotOptions,
  ): Promise<void>;

  /**
   * Delivers every change of an interval in order, and resumes when a node fails. The first batch
   * is empty and says where the subscription starts. Later ones may be empty too. Once the call is
   * awaited, no later write is missed.
   */
  subscribe(options?: SubscribeOptions): BeginningSubscription;
  /** Delivers the present state of a key and then newer ones. It may skip states in between. */
  watch(key: Bytes, options?: WatchOptions): Cursor<Entry | null>;
  /** Waits until a key or an interval changes. It misses no change, but may report one too many. */
  waitForChange(options: WaitOptions): Promise<WaitResult>;

  /** Waits for the lock of a key behind those who asked earlier, with a lease of its own. */
  lock(key: Bytes, options?: LockOptions & { waitMs?: undefined }): Promise<Lock>;
  /** Waits at most `waitMs` for the lock of a key. */
  lock(key: Bytes, options: LockOptions): Promise<Lock | null>;
  /** Returns the calls for the election at a key. */
  election(key: Bytes, options?: InCollection): Election;
  /** Loads the keys with a prefix into memory, and keeps them up to date until it is closed. */
  cache(options?: CacheOptions): Promise<Cache>;

  /** Returns the calls for a collection of the type `log`. */
  logs(collection: string): Logs;
  /** Returns the calls for a collection of the type `object`. */
  objects(collection: string): Objects;
  /** Returns the calls for a collection of the type `timeseries`. */
  timeseries(collection: string): Timeseries;

  /**
   * Closes the producers and pipelines, which waits for their results. It then ends all calls,
   * iterators and connections, and stops renewing leases. Later calls fail. It rejects with the
   * first failure of a producer or pipeline that no call has reported.
   */
  close(): Promise<void>;
  /** Closes the client at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

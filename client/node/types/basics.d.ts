// The types that calls of all topics share.

/** Keys and values are bytes, and text is taken as UTF-8. A call copies them when it begins. */
export type Bytes = string | Uint8Array;

/** An offset in a log has 64 bits. A number will do while it is a safe integer. */
export type Offset = bigint | number;

/** A time is a date, or a number of milliseconds since 1970. */
export type Time = Date | number;

/** Texts with names are given as an object or as a map. */
export type Texts = Readonly<Record<string, string>> | ReadonlyMap<string, string>;

/** Every call takes these options. */
export interface CallOptions {
  /** The call has this time for all its attempts. The default is that of the client. */
  timeoutMs?: number | undefined;
  /**
   * This signal cancels the call, which then rejects with the signal's reason.
   * A cancelled write may or may not take effect. If the reason is a `RasputinError`, as that of
   * a lease is, such a write rejects with an `OutcomeUnknownError` instead.
   */
  signal?: AbortSignal | undefined;
}

/** Names the collection of a key or an interval. */
export interface InCollection {
  /** The name of the collection is `default` unless this gives another. */
  collection?: string | undefined;
}

/** Selects keys. A key must meet all fields that are given, and `{}` selects all keys. */
export interface Interval extends InCollection {
  /** The keys begin with these bytes. */
  prefix?: Bytes | undefined;
  /** This is the first key. */
  start?: Bytes | undefined;
  /** The keys lie below this one. An empty end stands for the end of the collection. */
  end?: Bytes | undefined;
}

/**
 * An iterator for `for await`, which can be read once. It asks for nothing until it is read.
 * Its `timeoutMs` applies to each step, and its `signal` to the whole of it.
 */
export interface Cursor<T> extends AsyncIterableIterator<T>, AsyncDisposable {
  /** Begins without taking an item, and resolves once a node has fixed where the items start. */
  ready(): Promise<void>;
  /** Collects all remaining items. */
  toArray(): Promise<T[]>;
  /** Ends the iterator and its call, also while a loop waits for it. Leaving a loop does so too. */
  close(): Promise<void>;
}

/**
 * A cursor that a program may await. One that starts from now on, or from the end of a log, has
 * begun by then, so it delivers every later write. A loop may also read it at once. If other code
 * has run before either, it fails with a `FailedPreconditionError` instead of missing a write.
 */
export interface Beginning<T> extends Cursor<T>, Promise<Cursor<T>> {}

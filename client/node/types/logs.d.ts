// The types for collections of the type `log`, which hold streams of records.

import type { Beginning, Bytes, CallOptions, Cursor, Offset, Time } from './basics';
import type { Durability, Idempotent, ReadOptions } from './keys';
import type { LogPosition } from './transactions';

/** A record to append. */
export interface NewRecord {
  /** The key chooses the partition, unless the append names one. */
  key?: Bytes | undefined;
  value?: Bytes | undefined;
  /** Headers are pairs of a name and a value. They keep their order, and a name may repeat. */
  headers?: Iterable<readonly [Bytes, Bytes]> | undefined;
}

/** A record that was read. */
export interface LogRecord {
  partition: number;
  offset: bigint;
  key: Buffer;
  value: Buffer;
  headers: [Buffer, Buffer][];
  /** This is the version of the append. */
  version: bigint;
  /** This is the time of the append, in milliseconds since 1970. */
  timeMs: number;
}

/** A record that `read` has given. */
export interface ReadRecord extends LogRecord {
  /**
   * Save this text for each partition, and pass it as `after` to go on behind the record. It is
   * made on request, so a copy of the record lacks it.
   */
  readonly position: string;
}

/** A record that was read, perhaps with changes. Its key, value and headers are appended. */
export interface CopiedRecord extends NewRecord, Omit<LogRecord, keyof NewRecord> {
  position?: string | undefined;
}

/** The options of an append. */
export interface AppendOptions extends CallOptions, Durability, Idempotent {
  /** The default is the partition of the records' keys, or 0 without keys. */
  partition?: number | undefined;
  /** Appends without keys and `expectedOffset` take the partitions in turn. */
  spread?: boolean | undefined;
  /** The records are appended only if the first gets this offset. */
  expectedOffset?: Offset | undefined;
  /** Copied records can keep their original time. */
  time?: Time | undefined;
}

/** Says what an append did. */
export interface AppendResult {
  /** It is false if `expectedOffset` was not the next offset. */
  success: boolean;
  partition: number;
  /** Without `success` this is the partition's next offset. It is unknown before a quorum. */
  firstOffset: bigint | undefined;
  version: bigint;
  /** The records are durable at the leader only, as the collection allows. */
  early: boolean;
}

/** A read begins at the oldest record, unless `after` or a `from` option is given. */
export interface LogReadOptions extends Omit<ReadOptions, 'collection' | 'readIndex'> {
  /** The default is all partitions. Without `follow`, they come one after another. */
  partition?: number | undefined;
  /**
   * The read goes on behind these positions of records, at most one for each partition. Other
   * partitions begin at their oldest record. A position of another cluster, stream or history gives
   * a `HistoryGoneError`.
   * @advice save the position of each record, or pass an offset as fromOffset
   */
  after?: string | readonly string[] | undefined;
  /** It needs `partition` if the stream has several. */
  fromOffset?: Offset | undefined;
  /** The read begins at the first record whose time is at least this. */
  fromTime?: Time | undefined;
  /** The read begins behind the newest record. That is fixed once the call is awaited. */
  fromEnd?: boolean | undefined;
  /** The read begins at the position of this group. */
  fromGroup?: string | undefined;
  /** The read waits for new records, instead of stopping at the end that it saw first. */
  follow?: boolean | undefined;
  /** The read stops after this many offsets of all its partitions. The limit must be above 0. */
  limit?: number | undefined;
  /** The read goes on at the oldest record if the next one is trimmed, instead of failing. */
  skipTrimmed?: boolean | undefined;
}

/** Describes a stream and its groups of readers. */
export interface StreamDescription {
  partitionCount: number;
  /** Partitions that never had a record are left out. */
  partitions: { partition: number; oldestOffset: bigint; endOffset: bigint; sizeBytes: number }[];
  positions: { partition: number; group: string; nextOffset: bigint }[];
  claims: { partition: number; group: string; claim: bigint; lease: bigint }[];
  members: { group: string; lease: bigint }[];
}

/** Names one partition for one group of readers. */
export interface GroupPartition {
  group: string;
  /** It may be left out only if the stream has one partition. */
  partition?: number | undefined;
}

/** The new position of a group. */
export interface NewPosition extends GroupPartition {
  /** The group reads on at this offset. With 0 the position is removed. */
  nextOffset: Offset;
  /** The partition's claim must have this number. Without one, the partition must be free. */
  claim?: bigint | undefined;
  /** The position must be this one. With 0 there must be none. */
  expectedOffset?: Offset | undefined;
}

/** Says whether a position was set, and what is there now. */
export interface PositionResult {
  success: boolean;
  nextOffset: bigint;
  /** This is the partition's claim, unless it is free. */
  claim: bigint | undefined;
  version: bigint;
}

/** Says who has a partition. */
export interface ClaimResult {
  /** The lease of the call has the partition. */
  success: boolean;
  /** This is the position of the group, or 0 if it has none. */
  nextOffset: bigint;
  /** Each claim of a partition has a higher number than the one before. */
  claim: bigint;
  /** This lease has the partition. */
  lease: bigint;
}

/**
 * Appends each record once, many in one call. Records with one key share a partition and keep their
 * order. After a failure it sends nothing more, and every call rejects with that error.
 */
export interface Producer extends AsyncDisposable {
  /** This many of the first records are known to be appended. */
  readonly appended: number;
  /**
   * After a failure, this has the other accepted records in their order, and otherwise none. If the
   * outcome is unknown, up to 1,024 of the first may be appended all the same.
   */
  readonly unconfirmed?: Pick<LogRecord, 'key' | 'value' | 'headers'>[];
  /** Takes a record of up to 1 MiB. It resolves once less than 16 MiB have no answer. */
  send(record: NewRecord | CopiedRecord): Promise<void>;
  /** Waits until the records that were sent so far are appended. */
  flush(): Promise<void>;
  /** Refuses new records, and flushes. */
  close(): Promise<void>;
}

/** The options of a member of a group. */
export interface MemberOptions extends CallOptions, Pick<LogReadOptions, 'skipTrimmed'> {
  /** The members of this group share the partitions evenly. */
  group: string;
  /** Others take the partitions of a dead member after this time. The default is 10 seconds. */
  ttlMs?: number | undefined;
  /**
   * If a delivery is in hand for longer, the member warns and gives up its partitions. A commit of
   * that position then fails, and asking for the next delivery joins again. The default is never.
   */
  processingTimeoutMs?: number | undefined;
  /** A delivery has at most this many records. The default is 500, which fit into one commit. */
  limit?: number | undefined;
}

/** Some records of one partition. */
export interface Delivery {
  partition: number;
  records: LogRecord[];
  /** A transaction or commit that sets this position makes its writes happen exactly once. */
  position: LogPosition;
  /** This many members have ended with the first record in hand. The client always sets it. */
  failures?: number;
}

/** The streams of one collection. A stream needs no creation, and an unused one is empty. */
export interface Logs {
  /** Adds 1 to 1,024 records to the end of one partition, all or none. */
  append(
    stream: Bytes,
    records: Iterable<NewRecord | CopiedRecord>,
    options?: AppendOptions,
  ): Promise<AppendResult>;
  /** Makes a producer. The timeout applies to each of its calls, and the signal to all. */
  producer(stream: Bytes, options?: CallOptions & Durability): Producer;
  /**
   * Delivers a member's share of the records. It waits through outages, and joins again if its
   * lease is lost. Asking for a delivery marks the former one as processed, unless a commit or
   * transaction was given its position. It then comes again if that has failed, as it does after a
   * transaction that has met an outage. Closing leaves the group, and the last delivery then comes
   * again unless its position was committed.
   */
  member(stream: Bytes, options: MemberOptions): Cursor<Delivery>;
  /** Reads the records of each partition in order, and resumes when a node fails. */
  read(stream: Bytes, options?: LogReadOptions): Beginning<ReadRecord>;
  /** Removes the records below `before`, which may lie beyond the end only with `beyondEnd`. */
  trim(
    stream: Bytes,
    options: CallOptions & {
      before: Offset;
      /** It may be left out only if the stream has one partition. */
      partition?: number | undefined;
      beyondEnd?: boolean | undefined;
    },
  ): Promise<{ oldestOffset: bigint }>;
  /** Describes the partitions of a stream, and one or all of its groups. */
  describe(
    stream: Bytes,
    options?: CallOptions & { group?: string | undefined; at?: bigint | undefined },
  ): Promise<StreamDescription>;
  /** Lists the names of the streams that are in use, in order. */
  list(options?: CallOptions & { prefix?: Bytes | undefined }): Cursor<Buffer>;
  /** Notes how far a group has read. A failed condition is not an error. */
  setPosition(
    stream: Bytes,
    options: CallOptions & (NewPosition | LogPosition),
  ): Promise<PositionResult>;
  /** Makes a lease a member of a group until it ends. */
  join(stream: Bytes, options: CallOptions & { group: string; lease: bigint }): Promise<void>;
  /** Takes a free partition for a member, until it is released or the lease ends. */
  claim(
    stream: Bytes,
    options: CallOptions & GroupPartition & { lease: bigint },
  ): Promise<ClaimResult>;
  /** Gives a claim up. One that has already ended is not an error. */
  release(stream: Bytes, options: CallOptions & GroupPartition & { claim: bigint }): Promise<void>;
}

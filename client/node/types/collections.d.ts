// The types for creating, describing, changing and dropping collections.

import type { CallOptions, Texts } from './basics';

/** A range splits beyond any of these. With 0, the flags of the nodes decide. */
export interface SplitThresholds {
  sizeBytes?: number | undefined;
  requestsPerSecond?: number | undefined;
  cpuMillicores?: number | undefined;
  readBytesPerSecond?: number | undefined;
  writtenBytesPerSecond?: number | undefined;
}

/** One resolution of a time series. */
export interface Level {
  /** A cell covers so much time. */
  intervalMs: number;
  /** At this age a cell moves to the next level, or is deleted. With 0 it stays. */
  keepMs?: number | undefined;
  /** This many buckets of a histogram count as one. */
  bucketsJoined?: number | undefined;
}

/** The settings of a collection of the type `etcd`. */
export interface KeyspaceSettings {
  /** This chooses among the nodes' `--etcd-ports`, from 1. The default is the lowest free one. */
  slotNumber?: number | undefined;
  /** The list of members names these URLs instead of the nodes' own. */
  clientUrls?: readonly string[] | undefined;
  /** This bounds a request. The default is 1.5 MiB. */
  requestBytesMax?: number | undefined;
  /** This bounds a transaction. The default is 128. */
  operationsMax?: number | undefined;
}

/** The settings of a collection. A quota or a log's retention of 0 means that there is no limit. */
export interface CollectionSettings {
  /** Each range has 1, 3, 5 or 7 replicas. With 0 it has the cluster's default. */
  replicationFactor?: number | undefined;
  split?: SplitThresholds | undefined;
  /** Only stores with `requiredLabels` hold replicas. Those with `leaderLabels` should lead. */
  placement?: { requiredLabels?: Texts | undefined; leaderLabels?: Texts | undefined } | undefined;
  /** Replaced and deleted values stay readable for this long. */
  historyRetentionMs?: number | undefined;
  /** Answers wait out the distance between clocks, so that versions follow real time. */
  realTimeOrder?: boolean | undefined;
  /** With `async`, a write may be answered once the leader has it. The default is `quorum`. */
  durability?: 'quorum' | 'async' | undefined;
  /** Writes that add data are refused while one copy of the data is larger. */
  quotaBytes?: number | undefined;
  /** At this age, the records of a log are trimmed, and the changes of a keyspace compacted. */
  retentionMs?: number | undefined;
  /** The oldest records of a partition are trimmed beyond this size. */
  retentionBytes?: number | undefined;
  /** Each stream of a log has this many partitions. The default is 1, and it cannot change. */
  partitions?: number | undefined;
  /** Members of a log's groups get whole batches even after crashes, and no failures count. */
  noRecordIsolation?: boolean | undefined;
  /** Readers of a replaced or deleted object get so long to finish. The default is an hour. */
  keepMs?: number | undefined;
  /** A time series has 1 to 8 levels, from fine to coarse. Only their `keepMs` can change. */
  levels?: readonly Level[] | undefined;
  /** These attributes of OpenTelemetry's resources become labels of time series. */
  resourceAttributes?: readonly string[] | undefined;
  keyspace?: KeyspaceSettings | undefined;
}

/** The options of a new collection. */
export interface CollectionOptions extends CallOptions, CollectionSettings {
  /** The default is `kv`, which holds keys with values. */
  type?: 'kv' | 'log' | 'object' | 'timeseries' | 'etcd' | undefined;
}

/** The options of an update. */
export interface UpdateOptions extends CallOptions, CollectionSettings {
  /**
   * The update may delete data. Without this, one that shortens a retention or the levels of time
   * series gives a `FailedPreconditionError`.
   */
  allowDeletion?: boolean | undefined;
}

/** Describes a collection. */
export interface CollectionInfo {
  /** An id is never used again. */
  id: bigint;
  name: string;
  /** This is a type that `create` takes, or one of the cluster's own. */
  type: string;
  /** It is false while the collection is being created. */
  ready: boolean;
  dropping: boolean;
  /** The data exceeds `quotaBytes`. */
  overQuota: boolean;
  options: CollectionSettings;
}

/** The calls that create and drop collections. */
export interface Collections {
  /**
   * Creates a collection. One that exists with the same type is not an error. It keeps its own
   * settings, and a warning is logged if they differ.
   */
  create(name: string, options?: CollectionOptions): Promise<void>;
  /** Drops a collection with all its data. */
  drop(name: string, options?: CallOptions): Promise<void>;
}

/** All calls for collections. A missing one gives a `NotFoundError`. */
export interface Catalog extends Collections {
  /** Describes a collection. */
  get(name: string, options?: CallOptions): Promise<CollectionInfo>;
  /** Describes the collections by id. The list is never `incomplete`. */
  list(options?: CallOptions): Promise<{ collections: CollectionInfo[]; incomplete: boolean }>;
  /**
   * Changes the settings that are given. It rejects with a `FailedPreconditionError` if another
   * update changes one of them at the same time.
   */
  update(name: string, options: UpdateOptions): Promise<CollectionInfo>;
}

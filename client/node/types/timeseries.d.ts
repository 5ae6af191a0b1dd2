// The types for collections of the type `timeseries`, which hold histograms over time.

import type { CallOptions, Cursor, Texts, Time } from './basics';
import type { Durability, ReadOptions } from './keys';

/** Sums up a set of values. */
export interface Summary {
  count: number;
  sum: number;
  min: number;
  max: number;
  /** This is the value with the latest time. */
  last: number;
}

/** A summary with the distribution of its values. The manual of time series defines the buckets. */
export interface Histogram extends Summary {
  /** These buckets have values, in ascending order. */
  buckets: number[];
  /** Each of `buckets` has this many values. */
  counts: number[];
  /** This many of the finest buckets count as one. A histogram to record has 1, the default. */
  bucketsJoined?: number | undefined;
}

/** Values to record for one series at one time. */
export interface NewCell {
  metric: string;
  labels?: Texts | undefined;
  /** The default is now. */
  time?: Time | undefined;
  values?: Iterable<number> | undefined;
  /** These values are already counted. Of a stored cell or a point, only the histogram counts. */
  histogram?: Histogram | Cell | Point | undefined;
}

/** The cells that were not recorded for one reason. */
export interface Refusal {
  reason: 'TOO_OLD' | 'IN_FUTURE' | 'TOO_MANY_SERIES' | 'UNSPECIFIED';
  /** These are their indexes in the call. */
  cells: number[];
  message: string;
}

/** Says which cells were left out. All others count. */
export interface RecordResult {
  version: bigint;
  refusals: Refusal[];
  /** The answer came before a quorum had all cells, as the collection allows. */
  early: boolean;
}

/** The label has one of the values, or none of them with `negated`. A missing one is empty. */
export interface LabelCondition {
  label: string;
  values: readonly string[];
  negated?: boolean | undefined;
}

/** The whole value of the label matches a regular expression of RE2, or not with `negated`. */
export interface LabelPattern {
  label: string;
  pattern: string;
  negated?: boolean | undefined;
}

/** The options of a query. */
export interface QueryOptions<Condition = LabelCondition>
  extends CallOptions,
    Pick<ReadOptions, 'at' | 'atLeastVersion'> {
  /** A series counts if it meets all of these. */
  conditions?: readonly Condition[] | undefined;
  /** Cells count if they end after this time. */
  from?: Time | undefined;
  /** Cells count if they begin before this time. */
  to?: Time | undefined;
  /** Each point covers so much time. The default is one point for all of it. */
  stepMs?: number | undefined;
  /** These quantiles are computed, each from 0 to 1. */
  quantiles?: readonly number[] | undefined;
  /** Series that agree in these labels form a group. */
  groupBy?: readonly string[] | undefined;
  /** The points include their buckets, which are empty otherwise. */
  withBuckets?: boolean | undefined;
}

/** The values of one group in one step. */
export interface Point extends Histogram {
  labels: Record<string, string>;
  /** The step begins at this time, in milliseconds since 1970. */
  timeMs: number;
  /** These are the quantiles of the query, in its order. */
  quantiles: number[];
  /** A quantile with the true value v is off by at most `error * |v|`. */
  error: number;
  /** The true value of each quantile is not below these. */
  quantileLows: number[];
  /** It is not above these. */
  quantileHighs: number[];
  /** This is the figure for a gauge: the sum of the last values of `totalSeries` series. */
  total: number | undefined;
  /** It is 0 for the counters and histograms of OpenTelemetry. */
  totalSeries: number;
}

/** The answer to a query. */
export interface QueryResult {
  /** The points are ordered by group and then by time. */
  points: Point[];
  /** This is the query's beginning after rounding. */
  fromMs: number;
  /** This is the query's step after rounding. */
  stepMs: number;
  /** This many series meet the conditions. */
  series: number;
  /** This many cells were added up. */
  cells: number;
  /** These tell people what may surprise, such as a label that no series has. */
  notes: string[];
}

/** A cell as it is stored. */
export interface Cell extends Histogram {
  metric: string;
  labels: Record<string, string>;
  /** The cell begins at this time, in milliseconds since 1970. */
  timeMs: number;
  /** This is its resolution, from 0 for the finest. */
  level: number;
}

/** Counts the series of metrics, and the values of their labels. */
export interface MetricList {
  /** The metrics with most series come first. */
  metrics: { metric: string; series: number; labels: { label: string; values: number }[] }[];
  series: number;
  /** There were too many to list. A longer prefix shows the others. */
  incomplete: boolean;
}

/** The metrics of one collection. */
export interface Timeseries {
  /** Adds values to 1 to 1,024 cells. Refused cells are a result, not an error. */
  record(cells: Iterable<NewCell>, options?: CallOptions & Durability): Promise<RecordResult>;
  /** Adds up the cells of one metric by group and step. */
  query(
    metric: string,
    options?: QueryOptions<LabelCondition | LabelPattern>,
  ): Promise<QueryResult>;
  /**
   * Deletes the series that meet all conditions, in portions that each have the timeout. After any
   * error some may be gone, and the call is safe to repeat. `dryRun` only counts the series.
   */
  deleteSeries(
    metric: string,
    conditions: readonly (LabelCondition | LabelPattern)[],
    options?: CallOptions & { dryRun?: boolean | undefined },
  ): Promise<{ series: number; cells: number }>;
  /** Reads the stored cells of the metrics whose names begin with `prefix`. */
  scan(
    options?: CallOptions & { prefix?: string | undefined; at?: bigint | undefined },
  ): Cursor<Cell>;
  /** Lists the metrics whose names begin with `prefix`. */
  listMetrics(options?: CallOptions & { prefix?: string | undefined }): Promise<MetricList>;
}

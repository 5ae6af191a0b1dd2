// The calls for one collection of the type `timeseries`.
'use strict';

const check = require('./arguments');
const { Cursor } = require('./cursor');
const { invalid } = require('./errors');
const { guard } = require('./guard');
const { consuming, noting, spend } = require('./spent');
const { collect } = require('./streams');
const { namesOf, service, toBigInt, toNumber, toTexts } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller } from './caller' */
/** @import { Message } from './wire' */

const timeseries = service('timeseries', 'TimeseriesService');
const REFUSALS = namesOf('rasputin.timeseries.v1.RefusalReason', 'REFUSAL_REASON_');

/**
 * @param {Iterable<number> | undefined} given
 * @param {string} what
 */
function numbers(given = [], what) {
  const all = check.list(given, what);
  if (!all.every(Number.isFinite)) throw invalid(`${what} must be finite numbers`);
  return all;
}

/**
 * @param {readonly string[] | undefined} given
 * @param {string} what
 */
function strings(given = [], what) {
  return check.list(given, what).map((each) => check.required(check.text(each, what), what));
}

/** @param {api.Histogram} histogram */
function histogramRequest({ count, sum, min, max, last, buckets, counts, bucketsJoined }) {
  numbers([sum, min, max, last], 'sum, min, max and last');
  return {
    count: check.integer(count, 'count'),
    sum,
    min,
    max,
    last,
    buckets: numbers(buckets, 'buckets').map((each) =>
      check.integer(each, 'a bucket', -(2 ** 31), 2 ** 31 - 1),
    ),
    counts: numbers(counts, 'counts').map((each) => check.integer(each, 'a count')),
    bucketsJoined: check.integer(bucketsJoined, 'bucketsJoined', 1, 2 ** 32 - 1),
  };
}

/** @param {api.NewCell} cell */
function cellRequest(cell) {
  return {
    metric: check.required(check.text(cell.metric, 'metric'), 'metric'),
    labels: check.texts(cell.labels, 'labels'),
    timeMs: check.time(cell.time, 'time'),
    values: numbers(cell.values, 'values'),
    histogram: cell.histogram && histogramRequest(cell.histogram),
  };
}

/** @param {readonly Partial<api.LabelCondition & api.LabelPattern>[]} given */
function conditionsOf(given) {
  return check.list(given, 'conditions').map((condition) => ({
    label: check.text(condition.label, 'label'),
    values: strings(condition.values, 'the values of a condition'),
    pattern: check.text(condition.pattern, 'pattern'),
    negated: Boolean(condition.negated),
  }));
}

/** @param {api.QueryOptions<api.LabelCondition | api.LabelPattern>} options */
function queryFields(options) {
  const toMs = check.time(options.to, 'to');
  if (toMs === 0) throw invalid('to must be above 0; leave it out for a query without an end');
  return {
    conditions: conditionsOf(options.conditions ?? []),
    fromMs: check.time(options.from, 'from'),
    toMs,
    stepMs: check.duration(options.stepMs, 'stepMs'),
    quantiles: numbers(options.quantiles, 'quantiles'),
    groupBy: strings(options.groupBy, 'groupBy'),
    withBuckets: Boolean(options.withBuckets),
    at: check.id(options.at, 'at'),
    atLeastVersion: check.uint64(options.atLeastVersion, 'atLeastVersion'),
  };
}

/**
 * Returns what a point and a stored cell share.
 * @param {Message} message
 */
function valuesOf({ labels, timeMs, histogram }) {
  return {
    labels: toTexts(labels),
    timeMs: toNumber(timeMs),
    count: histogram ? toNumber(histogram.count) : 0,
    sum: histogram?.sum ?? 0,
    min: histogram?.min ?? 0,
    max: histogram?.max ?? 0,
    last: histogram?.last ?? 0,
    buckets: [...(histogram?.buckets ?? [])],
    counts: (histogram?.counts ?? []).map(toNumber),
    bucketsJoined: histogram?.bucketsJoined || 1,
  };
}

/** @implements {api.Timeseries} */
class Timeseries {
  #caller;
  #collection;

  /**
   * @param {Caller} caller
   * @param {string} collection
   */
  constructor(caller, collection) {
    this.#caller = caller;
    this.#collection = collection;
  }

  /** @type {api.Timeseries['record']} */
  record(cells, options = {}) {
    return consuming(() => this.#record(cells, options));
  }

  /** @type {api.Timeseries['record']} */
  async #record(cells, options = {}) {
    const request = {
      collection: this.#collection,
      cells: check.list(cells, 'the cells').map(cellRequest),
      durability: check.durability(options),
    };
    const response = await this.#caller.write(
      timeseries.Record,
      request,
      this.#caller.plan(options),
    );
    return {
      version: toBigInt(response.version),
      refusals: response.refusals.map((/** @type {Message} */ refusal) => ({
        reason: REFUSALS.get(refusal.reason) ?? 'UNSPECIFIED',
        cells: [...refusal.cells],
        message: refusal.message,
      })),
      early: response.early,
    };
  }

  /** @type {api.Timeseries['query']} */
  async query(metric, options = {}) {
    const request = {
      collection: this.#collection,
      metric: check.text(metric, 'the metric'),
      ...queryFields(options),
    };
    const plan = { ...this.#caller.plan(options), attemptMs: Infinity };
    // A part of the answer has no weight, so a query that breaks begins again.
    const { responses } = await collect(this.#caller, timeseries.Query, request, plan, () => 0);
    const most = (/** @type {string} */ field) =>
      responses.reduce((found, response) => Math.max(found, toNumber(response[field])), 0);
    return {
      points: responses
        .flatMap((response) => response.points)
        .map((point) => ({
          ...valuesOf(point),
          quantiles: [...point.quantiles],
          error: point.error,
          quantileLows: [...point.quantileLows],
          quantileHighs: [...point.quantileHighs],
          total: toNumber(point.totalSeries) === 0 ? undefined : point.total,
          totalSeries: toNumber(point.totalSeries),
        })),
      fromMs: most('fromMs'),
      stepMs: most('stepMs'),
      series: most('series'),
      cells: most('cells'),
      notes: responses.flatMap((response) => response.notes),
    };
  }

  /** @type {api.Timeseries['deleteSeries']} */
  deleteSeries(metric, conditions, options = {}) {
    // Without conditions it deletes all series, so even a dry run spends an iterator.
    /** @type {object[]} */
    const sources = [];
    const deleted = noting(sources, () => this.#deleteSeries(metric, conditions, options));
    spend(sources);
    return deleted;
  }

  /**
   * @param {string} metric
   * @param {Parameters<typeof conditionsOf>[0]} conditions
   * @param {api.CallOptions & {dryRun?: boolean | undefined}} options
   */
  async #deleteSeries(metric, conditions, options) {
    const plan = { ...this.#caller.plan(options), write: !options.dryRun };
    /** @type {Message} */
    const request = {
      collection: this.#collection,
      metric: check.text(metric, 'the metric'),
      conditions: conditionsOf(conditions),
      dryRun: Boolean(options.dryRun),
    };
    const deleted = { series: 0, cells: 0 };
    do {
      const portion = await this.#caller.call(timeseries.DeleteSeries, request, plan);
      deleted.series += toNumber(portion.series);
      deleted.cells += toNumber(portion.cells);
      request.pageToken = portion.nextPageToken;
    } while (request.pageToken.length > 0);
    return deleted;
  }

  /** @type {api.Timeseries['scan']} */
  scan(options = {}) {
    const caller = this.#caller;
    /** @type {Message} */
    const request = {
      collection: this.#collection,
      prefix: check.text(options.prefix, 'prefix'),
      at: check.id(options.at, 'at'),
    };
    return new Cursor(caller.plan(options), async function* (plan) {
      do {
        const page = await caller.call(timeseries.Scan, request, plan);
        request.pageToken = page.nextPageToken;
        yield page.cells.map((/** @type {Message} */ cell) => ({
          metric: cell.metric,
          ...valuesOf(cell),
          level: cell.level,
        }));
      } while (request.pageToken.length > 0);
    });
  }

  /** @type {api.Timeseries['listMetrics']} */
  async listMetrics(options = {}) {
    const request = { collection: this.#collection, prefix: check.text(options.prefix, 'prefix') };
    const response = await this.#caller.call(
      timeseries.ListMetrics,
      request,
      this.#caller.plan(options),
    );
    return {
      metrics: response.metrics.map((/** @type {Message} */ { metric, series, labels }) => ({
        metric,
        series: toNumber(series),
        labels: labels.map((/** @type {Message} */ { label, values }) => ({
          label,
          values: toNumber(values),
        })),
      })),
      series: toNumber(response.series),
      incomplete: response.incomplete,
    };
  }
}

guard(Timeseries, 'Timeseries');

module.exports = { Timeseries };

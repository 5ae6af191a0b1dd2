// Reads a heat map: names its rows and events, and says in sentences what it shows.

import {withoutEndedBeginnings} from './cluster.js';
import {html, quiet, rangeLink, table} from './dom.js';
import {ago, capital, clock, count, duration, list, named, number, percent, shorten, size, sum,
  weekday} from './text.js';

// The node cuts the keys of rows to this length.
const KEY_BYTES_MAX = 64;
// So many ranges are a hot spot if each is ten times as busy as any other, or if they stand out
// less but have this share of the load.
const HOT_RANGES_MAX = 3;
const HOT_SHARE = 0.7;
// Less than so much a second is no hot spot, wherever it goes.
const TRICKLE_REQUESTS = 10;
const TRICKLE_BYTES = 1024;
// The story tells of events for so long.
const NEWS_MS = 60000;

const UNITS = {UNSPECIFIED: 'request', READS: 'read', WRITES: 'write'};
const BYTE_UNITS = {READ_BYTES: 'read', WRITTEN_BYTES: 'written'};

// `many` is what several events of the kind are called.
export const EVENTS = {
  HEAT_EVENT_KIND_SPLIT: {
    name: 'split', many: 'splits',
    text: (one) => `Range ${one.range_id} split into ${one.range_id} and ${one.other_range_id}`,
  },
  HEAT_EVENT_KIND_MERGE: {
    name: 'merge', many: 'merges',
    text: (one) => `Range ${one.range_id} absorbed range ${one.other_range_id}`,
  },
  HEAT_EVENT_KIND_LEADER: {
    name: 'leader', many: 'new leaders',
    text: (one) => `Store ${one.store_id} took the lead of range ${one.range_id}`,
  },
};

export class Heat {
  // When the range of each row last got a new leader, or 0.
  #takenOverMs;

  constructor(cluster, answer, measure) {
    this.cluster = cluster;
    this.measure = measure;
    this.bytes = measure in BYTE_UNITS;
    this.columnMs = 1000 * answer.column_seconds;
    this.columns = answer.columns;
    // `cells` has the sum over the ranges of a row, and `means` the load of one of them. Colours
    // show the means, so that hundreds of quiet ranges do not outshine a hot one.
    this.rows = answer.rows.map((row) => ({
      ...row,
      cells: row.per_second,
      means: row.per_second.map((value) => value / Math.max(1, row.ranges)),
    }));
    this.startMs = Number(this.columns[0]?.start_ms ?? 0);
    this.spanMs = this.columns.length * this.columnMs;
    this.events = answer.events.filter(
        (one) => one.kind in EVENTS && one.row < this.rows.length && one.at_ms >= this.startMs);
    this.#takenOverMs = this.rows.map((row, index) => row.ranges > 1 ? 0 : Math.max(0,
        ...this.events.filter((one) => one.row === index && /LEADER/.test(one.kind))
            .map((one) => Number(one.at_ms))));
    this.eventsOmitted = Number(answer.events_omitted);
    this.totals = this.columns.map((_, index) => sum(this.rows.map((row) => row.cells[index])));
    this.peak = Math.max(0, ...this.rows.map((row) => Math.max(...row.means)));
    this.latest = this.columns.length - 1;
    // A long column is a mean over much that is past.
    this.now = answer.column_seconds > 10 ? 'lately' : 'now';
  }

  get unit() {
    return this.bytes ? `bytes ${BYTE_UNITS[this.measure]}` : `${UNITS[this.measure]}s`;
  }

  figure(value) {
    return this.bytes ? size(value) : number(value);
  }

  amount(value) {
    return (this.bytes ? `${size(value)} ${BYTE_UNITS[this.measure]}` :
                         count(value, UNITS[this.measure])) + ' a second';
  }

  time(atMs) {
    if (this.spanMs <= 3600000) return clock(atMs);
    return (this.spanMs > 43200000 ? `${weekday(atMs)} ` : '') + clock(atMs).slice(0, 5);
  }

  rangeText(row) {
    if (row.ranges > 1) return count(row.ranges, 'range');
    return row.range_id === '0' ? 'dropped' : `range ${row.range_id}`;
  }

  // Each key is cut to `length` characters.
  keysOf(row, length) {
    const id = row.collection_id;
    if (this.cluster.keysHidden) return ['hidden keys'];
    const [start, end] = [row.start_key, row.end_key].map((encoded) => {
      const key = atob(encoded ?? '');
      const text = this.cluster.boundText(id, key) + (key.length >= KEY_BYTES_MAX ? '…' : '');
      return key && html('code', shorten(text, row.start_key && row.end_key ? length : length + 8));
    });
    if (start && row.start_key === row.end_key) return ['within ', start];
    if (start && end) return [start, ' to ', end];
    if (start) return [start, ' and after'];
    return end ? ['before ', end] : [`all ${this.cluster.typeOf(id).items}`];
  }

  // Whether a missing store has probably led the row in this column: the range got a new leader
  // later, or no store has a record. Most rows of a column that lacks one store were led by others.
  isUnknown(row, index) {
    const {start_ms: startMs, unknown_store_ids: unknown} = this.columns[index];
    const {stores} = this.cluster;
    const none = stores.length > 0 && stores.every((one) => unknown.includes(one.store.store_id));
    return none || (unknown.length > 0 && this.#takenOverMs[this.rows.indexOf(row)] > startMs);
  }

  cellText(row, index) {
    const value = row.cells[index];
    const unknown = this.columns[index].unknown_store_ids;
    if (unknown.length === 0) return this.amount(value);
    const gap = `there is no record from ${named('store', unknown)}`;
    return value > 0 ? `At least ${this.amount(value)}; ${gap}` : `None is recorded; ${gap}`;
  }

  // Returns the few rows that stand out in a column, in key order, or none if it is spread.
  #hotRows(index) {
    const rows = this.rows.filter((row) => row.cells[index] > 0)
        .sort((a, b) => b.means[index] - a.means[index]);
    for (let taken = 1; taken <= rows.length; ++taken) {
      const hot = rows.slice(0, taken);
      if (sum(hot.map((row) => row.ranges)) > HOT_RANGES_MAX) break;
      const lead = hot.at(-1).means[index] / (rows[taken]?.means[index] ?? 0);
      const share = sum(hot.map((row) => row.cells[index])) / this.totals[index];
      if (lead >= 10 || (lead >= 3 && share >= HOT_SHARE)) {
        return this.rows.filter((row) => hot.includes(row));
      }
    }
    return [];
  }

  #place(row) {
    const link = row.range_id === '0' ? 'a range that is gone' :
        rangeLink(row.range_id, this.rangeText(row));
    return [link, ` (${this.cluster.nameOf(row.collection_id)}`,
            !this.cluster.keysHidden && [', ', this.keysOf(row, 32)], ')'];
  }

  #load() {
    const total = this.totals[this.latest];
    if (this.peak === 0) {
      const known = this.columns.some((column) => column.unknown_store_ids.length === 0);
      return [html('b', known ? 'All is quiet. ' : 'No load is known. '),
              `No ${this.unit} were recorded since ${this.time(this.startMs)}.`];
    }
    if (total === 0) {
      const endMs = this.startMs + this.columnMs * (this.totals.findLastIndex(Boolean) + 1);
      return [html('b', 'It is quiet now. '), `The load ended at about ${this.time(endMs)}.`];
    }
    if (total < (this.bytes ? TRICKLE_BYTES : TRICKLE_REQUESTS)) {
      const own = this.rows.every(
          (row) => !row.cells[this.latest] || this.cluster.holdsLeases(row.collection_id));
      if (own) return [html('b', 'All is quiet. '), 'The cluster only looks after client leases.'];
      return [html('b', 'It is almost quiet. '), `The load is at most ${this.amount(total)}.`];
    }
    const hot = this.#hotRows(this.latest);
    if (hot.length === 0) {
      const busy = this.rows.filter((row) => row.cells[this.latest] > 0);
      return [html('b', 'The load is spread. '), `It is ${this.amount(total)}, on up to ` +
              `${count(sum(busy.map((row) => row.ranges)), 'range')}.`];
    }
    const load = sum(hot.map((row) => row.cells[this.latest]));
    const one = hot.length === 1;
    const before = one ? this.#formerHotRows(hot) : [];
    return [
      html('b', before.length > 0 ? 'The hot spot has moved. ' :
          one && hot[0].ranges <= 1 ? 'One range is busy. ' : 'A few ranges are busy. '),
      `${capital(this.now)} ${percent(load / total)} of the load, ${this.amount(load)}, is on `,
      hot.map((row, index) => [index > 0 && ' and ', this.#place(row)]), '.',
      before.length > 0 &&
          ` Before, it was on ${list(before.slice(-3).map((row) => this.rangeText(row)))}.`,
    ];
  }

  // Returns the rows that were the only hot one and have cooled since, the oldest first.
  #formerHotRows(hotNow) {
    const rows = new Set();
    for (let index = 0; index < this.latest; ++index) {
      const [row, second] = this.#hotRows(index);
      if (!row || second || hotNow.includes(row) || row.range_id === '0') continue;
      // A trickle before the load came was no hot spot.
      if (10 * row.cells[index] < this.totals[this.latest]) continue;
      if (2 * row.cells[this.latest] > row.cells[index]) continue;
      rows.delete(row);
      rows.add(row);
    }
    return [...rows];
  }

  // Tells of the newest split or merge that the cluster has decided by itself.
  #news() {
    const {nowMs, overview} = this.cluster;
    const decision = withoutEndedBeginnings(overview?.decisions ?? []).find((one) =>
      /SPLIT|MERGE/.test(one.kind) && !/NOT_TAKEN/.test(one.outcome));
    if (!decision || nowMs - decision.at_ms > NEWS_MS || /FAILED/.test(decision.outcome)) return '';
    const splits = /SPLIT/.test(decision.kind);
    const done = /DONE/.test(decision.outcome);
    const verb = splits ? (done ? 'has just split in two' : 'is splitting in two') :
                          (done ? 'has just absorbed its neighbour' : 'is absorbing its neighbour');
    return [html('b', `Range ${decision.range_id} ${verb}. `),
            `The cluster decided that ${ago(decision.at_ms, nowMs)}, and gave this reason: ` +
            `“${decision.reason}”.`];
  }

  #gaps() {
    const unknown = this.columns[this.latest].unknown_store_ids;
    return unknown.length > 0 && `There is no record from ${named('store', unknown)}, so load ` +
        'may be missing above the grey bar.';
  }

  story() {
    return [this.#news(), this.#load(), this.#gaps()].map((part) => part && html('p', part));
  }

  // Joins neighbouring columns, so that the table can be read aloud.
  table() {
    const step = Math.ceil(this.columns.length / 10);
    const starts = this.columns.map((_, index) => index).filter((index) => index % step === 0);
    const mean = (row, start) => {
      const cells = row.cells.slice(start, start + step);
      const value = this.figure(Math.ceil(sum(cells) / cells.length));
      const gaps = cells.some((_, at) => this.isUnknown(row, start + at));
      return !gaps ? value : sum(cells) > 0 ? `at least ${value}` : 'not known';
    };
    const headings = starts.map((start) => `#${this.time(this.columns[start].start_ms)}`);
    return [
      quiet(`${capital(this.unit)} a second, as means over ${duration(step * this.columnMs)}.`),
      table('Table of the map', ['Keys', 'Range', ...headings], this.rows.map((row) => [
        '', [`${this.cluster.nameOf(row.collection_id)}: `, this.keysOf(row, 32)],
        this.rangeText(row), ...starts.map((start) => mean(row, start))])),
      html('ul', [...this.events].reverse().map(
          (one) => html('li', `${this.time(one.at_ms)}: ${EVENTS[one.kind].text(one)}.`))),
    ];
  }
}

// Draws the page of calls: rate, latency and errors over time, and the slow calls.

import {html, pill, quiet, rangeLink, show, svg, table} from './dom.js';
import {keyName} from './hot_keys.js';
import {here} from './place.js';
import {clock, duration, latency, moment, named, rate} from './text.js';

const HEIGHT = 100;
const perSecond = (value) => value > 0 && value < 0.05 ? value.toPrecision(1) : rate(value);
// Without calls there is no latency, while the rates are 0.
const latencyOf = (field) => (calls) => calls.per_second > 0 ? Number(calls[field]) : null;

const CHARTS = [
  ['Calls a second', (calls) => calls.per_second, perSecond],
  ['Errors a second', (calls) => calls.errors_per_second, perSecond, '.bad'],
  ['Median latency (p50)', latencyOf('p50_us'), latency],
  ['Latency of the slowest 1% (p99)', latencyOf('p99_us'), latency],
];

// A shorter phase explains nothing about a slow call.
const PHASE_US_MIN = 1000;
const PHASES = {
  CALL_PHASE_LIMIT: 'its user’s limit',
  CALL_PHASE_ROUTING: 'routing',
  CALL_PHASE_ADMISSION: 'admission',
  CALL_PHASE_LOCKS: 'locks',
  CALL_PHASE_REPLICATION: 'replication',
  CALL_PHASE_APPLYING: 'applying',
  CALL_PHASE_OTHER: 'other',
};

// Returns the least of 1, 2, 5, 10, 20 and so on that is not below the value.
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 2, 5, 10].find((factor) => power * factor >= value);
}

function chart({columns, column_seconds: seconds}, [title, pick, text, mood = '']) {
  const values = columns.map((column) => column.calls ? pick(column.calls) : null);
  const peak = Math.max(0, ...values);
  const top = roundUp(Math.max(1, peak));
  const time = (atMs) => seconds * columns.length > 43200 ? moment(atMs).slice(5, 16) : clock(atMs);
  const say = (value) => value === null ? 'no figure' : text(value);
  const line = values.map((value, at) => value === null ? '' :
      `${(values[at - 1] ?? null) === null ? `M${at} ` : 'V'}` +
      `${(HEIGHT - 1 - (HEIGHT - 2) * value / top).toFixed(1)}h1`).join('');
  const partial = columns.map(
      (one, at) => one.unknown_store_ids.length > 0 ? `M${at} 0h1v3h-1z` : '').join('');
  const summary = `latest ${say(values.at(-1))}, peak ${text(peak)}`;
  return html(`div.chart${mood}`,
      html('h3', title, ' ', html('span', summary)),
      html('p', html('small', text(top))),
      svg('svg', {viewBox: `0 0 ${columns.length} ${HEIGHT}`, preserveAspectRatio: 'none',
                  role: 'img', 'aria-label': `${title}: ${summary}`},
          svg('path.tick', {d: `M0 ${HEIGHT / 2}H${columns.length}`}),
          svg('path.partial', {d: partial}), svg('path.line', {d: line}),
          values.map((value, x) => svg('rect', {x, width: 1, height: HEIGHT},
              svg('title', `${time(columns[x].start_ms)}: ${say(value)}`)))),
      html('p', [0, columns.length >> 1].map((at) => html('small', time(columns[at].start_ms))),
           html('small', 'now')));
}

function charts(answer) {
  if (!answer.columns.some((column) => column.calls)) {
    return quiet('No store has a record of calls yet.');
  }
  const unknown = [...new Set(answer.columns.flatMap((column) => column.unknown_store_ids))];
  return [
    html('div.charts', CHARTS.map((one) => chart(answer, one))),
    quiet(`Each step covers ${duration(1000 * answer.column_seconds)} of all stores’ calls for ` +
          'data. Those that wait on purpose, such as watches and locks, do not count. ',
          unknown.length > 0 && `Under the grey bar, calls of ${named('store', unknown)} may ` +
              'be missing.'),
  ];
}

const identity = (call) => [call.store_id, call.method, call.duration_us].join();

function slowRow(cluster, one) {
  const {phases = [], range_id: rangeId = '0', collection_id: collectionId = '0'} = one;
  const phase = (name) => PHASES[name] ?? 'other';
  return [
    identity(one),
    [html('code', one.method), html('small', `${moment(one.at_ms)} at store ${one.store_id}`)],
    latency(Number(one.duration_us)),
    phases.filter((part) => part.duration_us >= PHASE_US_MIN).map((part, at) => html(
        at === 0 ? 'p' : 'small', `${phase(part.phase)} ${latency(Number(part.duration_us))}`)),
    [pill(one.code === 'OK' ? 'good' : 'bad', one.code),
     one.stuck_in in PHASES && html('small', `stuck in ${phase(one.stuck_in)}`)],
    [(one.key !== undefined || one.key_withheld) &&
         keyName(one.key, one.key_is_cut, one.key_withheld),
     rangeId !== '0' && html('small', collectionId !== '0' && `${cluster.nameOf(collectionId)}, `,
                             rangeLink(rangeId))],
    [one.tag && html('code', one.tag), one.user && html('small', `as ${one.user}`),
     one.traceparent && html('small', html('code.trace', one.traceparent))],
  ];
}

// Only the newest calls come with their keys, so the slowest borrow theirs from those.
function slowCalls(cluster, answer) {
  const newest = cluster.overview?.slow_calls ?? [];
  const calls = here().order !== 'slowest' ? newest : answer.slowest_calls.map(
      (one) => newest.find((other) => identity(other) === identity(one)) ?? one);
  return [
    calls.length === 0 ? quiet('No slow call is known.') :
        table('Table of slow calls', ['Call', '#Took', 'Waited for', 'Outcome', 'Key', 'Client'],
              calls.map((one) => slowRow(cluster, one))),
    html('small', 'A call is slow after 500 ms. A store keeps its last 256 until its node stops.'),
  ];
}

export function showCalls(cluster, {calls: feed, overview}) {
  const pending = ({error}) => quiet(error || 'Asking the node…');
  show('charts', feed.stale && html('p', html('b', 'These charts are old. '), feed.error),
       feed.data ? charts(feed.data) : pending(feed));
  const source = here().order === 'slowest' ? feed : overview;
  show('slowest', source.data ? slowCalls(cluster, feed.data) : pending(source));
}

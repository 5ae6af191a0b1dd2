// Draws the page of calls: rate, latency and errors over time, and the slowest calls.

import {html, pill, quiet, show, svg, table} from './dom.js';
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

function slowest(calls = []) {
  if (calls.length === 0) return quiet('No call was recorded.');
  return table('Table of the slowest calls', ['Method', 'Outcome', 'At', 'When', '#Took'],
      calls.map((one) => [[one.store_id, one.at_ms, one.method], html('code', one.method),
        pill(one.code === 'OK' ? 'good' : 'bad', one.code), `store ${one.store_id}`,
        moment(one.at_ms), latency(Number(one.duration_us))]));
}

export function showCalls(_, {calls: feed}) {
  const pending = quiet(feed.error || 'Asking the node…');
  show('charts', feed.stale && html('p', html('b', 'These charts are old. '), feed.error),
       feed.data ? charts(feed.data) : pending);
  show('slowest', feed.data && slowest(feed.data.slowest_calls));
}

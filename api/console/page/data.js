// Runs the page of data, which searches a collection and opens its items.
//
// It asks only when the reader acts. Names and values are bytes, and are shown as escaped text.

import {byId, html, quiet, show, table} from './dom.js';
import {read} from './feed.js';
import {bytesText, count, hex, keyText, moment, size, textBytes} from './text.js';

const PATIENCE_MS = 15000;

const FIRST_VIEWS = {
  COLLECTION_TYPE_KV: 'keys',
  COLLECTION_TYPE_ETCD: 'keyspace',
  COLLECTION_TYPE_LOG: 'streams',
  COLLECTION_TYPE_OBJECT: 'objects',
  COLLECTION_TYPE_TIMESERIES: 'metrics',
};

const code = (text) => html('code', text);
const nameOf = (row) => keyText(atob(row.name));
const isCut = (row) => atob(row.value).length < row.size_bytes;
const CELLS = {
  Key: (row) => code(nameOf(row)),
  Value: (row) => code(bytesText(atob(row.value)) + (isCut(row) ? '…' : '')),
  '#Size': (row) => size(row.size_bytes),
  Time: (row) => row.time_ms !== '0' && html('time', moment(row.time_ms)),
  Details: (row) => code(bytesText(atob(row.facts))),
};

// `opens` returns how the question for a row differs from that for its list.
const named = (changes) => (row) => ({...changes, name: hex(atob(row.name))});
const VIEWS = {
  keys: {noun: 'Key', cells: ['Value', '#Size', 'Time'], opens: named({single: 1})},
  keyspace: {noun: 'Key', cells: ['Value', '#Size', 'Details'], opens: named({single: 1})},
  streams: {noun: 'Stream', cells: [], opens: named({view: 'partitions'})},
  partitions: {noun: 'Partition', numbered: true, cells: ['Details', '#Size'],
               opens: (row) => ({view: 'records', partition: row.number})},
  records: {noun: 'Offset', numbered: true, cells: ['Key', 'Value', '#Size', 'Time'],
            opens: (row) => ({single: 1, offset: row.number})},
  objects: {noun: 'Object', cells: ['Details', '#Size', 'Time'],
            opens: named({view: 'object', single: 1})},
  metrics: {noun: 'Metric', cells: ['Details'], opens: named({view: 'cells'})},
  cells: {noun: 'Series', cells: ['Time', 'Details']},
};

// Each place that the reader has gone into has a title, a question, and the pages that he has seen.
let trail = [];
let outcome = {};
let asked = 0;
let collections = [];

const button = (name, action, content, attributes = {}) =>
  html(name, {type: 'button', 'data-action': action, ...attributes}, content);
const titleOf = (view, row) => view.numbered ? row.number : nameOf(row);

function list({question, pages}, {rows, next, incomplete}) {
  const view = VIEWS[question.view];
  const step = (action, text, possible) =>
    button('button', action, text, possible ? {} : {disabled: ''});
  return [
    rows.length === 0 ?
        quiet(next ? 'This page is empty, but more follow.' : 'Nothing was found.') :
        table('Table of data', [view.noun, ...view.cells], rows.map((row, index) => {
          const title = code(titleOf(view, row));
          return [index, view.opens ? button('button.link', `open ${index}`, title) : title,
                  ...view.cells.map((cell) => CELLS[cell](row))];
        })),
    incomplete && quiet('There are more than can be listed. Give a longer prefix.'),
    html('p.steps', step('previous', 'Previous', pages.length > 1), step('next', 'Next', next),
         html('span.quiet', `Page ${pages.length}, ${count(rows.length, 'row')}`)),
  ];
}

function item([row]) {
  if (!row) return quiet('It no longer exists.');
  const value = atob(row.value);
  const facts = {Name: row.name && code(bytesText(atob(row.name))), Size: size(row.size_bytes),
                 Time: CELLS.Time(row), Details: row.facts && CELLS.Details(row)};
  return [
    html('dl', Object.entries(facts).filter(([, fact]) => fact).map(
        ([name, fact]) => html('div', html('dt', name), html('dd', fact)))),
    html('div.value', value.split('\n').map((line) => code(bytesText(line)))),
    isCut(row) && quiet(`This is the first ${size(value.length)}. The command line has it all.`),
  ];
}

function showFound() {
  const place = trail.at(-1);
  const {data, error} = outcome;
  show('found',
       trail.length > 1 && html('p.links', trail.map((one, index) => one === place ?
           html('b', one.title) : [button('button.link', `back ${index}`, one.title), '›'])),
       error ? html('p', {role: 'alert'}, html('b', 'Nothing is shown. '), error) :
           !data ? quiet('Asking the node…') :
           place.question.single ? item(data.rows) : list(place, data));
}

async function ask() {
  const turn = ++asked;
  const {question, pages} = trail.at(-1);
  byId('found').className = 'stale';
  outcome = {};
  const answer = await read(`data?${new URLSearchParams({...question, ...pages.at(-1)})}`,
                            AbortSignal.timeout(PATIENCE_MS));
  if (turn !== asked) return;
  outcome = answer;
  byId('found').className = '';
  showFound();
}

function search() {
  const chosen = collections.find((one) => one.id === byId('data-collection').value);
  if (!chosen) return;
  const question = {view: FIRST_VIEWS[chosen.type], collection: hex(textBytes(chosen.name)),
                    name: hex(textBytes(byId('prefix').value))};
  trail = [{title: chosen.name, question, pages: [{}]}];
  ask();
}

function act(event) {
  const [action, index] = event.target.closest('button')?.dataset.action?.split(' ') ?? [];
  // While a question is under way, the rows on the screen belong to the former one.
  if (!action || !(outcome.data || outcome.error)) return;
  const {question, pages} = trail.at(-1);
  if (action === 'next') pages.push(outcome.data.next);
  if (action === 'previous') pages.pop();
  if (action === 'back') trail.length = Number(index) + 1;
  if (action === 'open') {
    const [view, row] = [VIEWS[question.view], outcome.data.rows[index]];
    trail.push({title: (view.numbered ? `${view.noun} ` : '') + titleOf(view, row),
                question: {...question, ...view.opens(row)}, pages: [{}]});
  }
  ask();
}

export function showData(cluster, {collections: feed}) {
  if (byId('data-page').hidden) return;
  collections = cluster.collections.filter((one) => one.name && one.type in FIRST_VIEWS);
  byId('search').hidden = collections.length === 0;
  show('data-collection', collections.map(
      (one) => html('option', {value: one.id, 'data-key': one.id}, one.name)));
  if (collections.length > 0) {
    if (trail.length === 0) search();
    return;
  }
  trail = [];
  ++asked;
  show('found', quiet(cluster.keysHidden ? 'This address shows no data.' :
      feed.data ? 'You may read no collection. Ask for the right to read one.' :
      feed.error || 'Asking the node…'));
}

byId('found').addEventListener('click', act);
byId('find').addEventListener('click', search);
byId('data-collection').addEventListener('change', search);
byId('prefix').addEventListener('keydown', (event) => event.key === 'Enter' && search());

// Runs the page of data, which searches a collection and opens its items.
//
// It asks only when the reader moves, and again after a failure that may pass. Names are bytes, and
// are shown and kept in the address as escaped text.

import {byId, html, quiet, select, show, table} from './dom.js';
import {Feed, ONCE} from './feed.js';
import {goButton, pageSteps} from './paging.js';
import {addressOf, choose, go, here, onMove, settle} from './place.js';
import {jumpTo, readRecords, recordSteps, recordsQuestion} from './records.js';
import {bytesText, count, duration, hex, keyText, moment, size, textBytes} from './text.js';
import {formsOf, valueLine} from './value.js';

const FIRST_VIEWS = {
  COLLECTION_TYPE_KV: 'keys',
  COLLECTION_TYPE_ETCD: 'keyspace',
  COLLECTION_TYPE_LOG: 'streams',
  COLLECTION_TYPE_OBJECT: 'objects',
  COLLECTION_TYPE_TIMESERIES: 'metrics',
};

const code = (text) => html('code', text);
const isCut = (row) => atob(row.value).length < row.size_bytes;
const CELLS = {
  Key: (row) => row.name && code(keyText(atob(row.name))),
  Value: (row) => valueLine(atob(row.value), isCut(row)),
  '#Size': (row) => size(row.size_bytes),
  Time: (row) => row.time_ms !== '0' && html('time', moment(row.time_ms)),
  Details: (row) => row.facts && valueLine(atob(row.facts)),
};

// A row opens the view `into`, or else a single item.
const VIEWS = {
  keys: {noun: 'Key', cells: ['Value', '#Size', 'Time']},
  keyspace: {noun: 'Key', cells: ['Value', '#Size', 'Details']},
  streams: {noun: 'Stream', cells: [], into: 'partitions'},
  partitions: {noun: 'Partition', numbered: true, cells: ['Details', '#Size'], into: 'records'},
  records: {noun: 'Offset', numbered: true, cells: ['Key', 'Value', '#Size', 'Time']},
  objects: {noun: 'Object', cells: ['Details', '#Size', 'Time']},
  metrics: {noun: 'Metric', cells: ['Details'], into: 'cells'},
  cells: {noun: 'Series', cells: ['Time', 'Details'], last: true},
};

// These are the choices of a place at each depth. The first says what was opened, and `pager` where
// the page of its list begins.
const DEPTHS = [
  {choices: ['collection', 'prefix', 'at'], pager: 'at'},
  {choices: ['name', 'within'], pager: 'within'},
  {choices: ['partition', 'before', 'from', 'time']},
  {choices: ['record']},
];

const feed = new Feed(showFound, readRecords);
// It leads from the collection to the present place, and is empty while there is nothing to ask.
let trail = [];
let shownTrail = [];
let nowMs = 0;

function trailOf(type, place) {
  const levels = [];
  let level = {title: place.collection, view: FIRST_VIEWS[type], place: {page: place.page}};
  for (const [depth, {choices, pager}] of DEPTHS.entries()) {
    const own = Object.fromEntries(choices.map((name) => [name, place[name]]));
    level = {...level, pager, opened: place[choices[0]], place: {...level.place, ...own}};
    levels.push(level);
    const view = VIEWS[level.view];
    const opened = place[DEPTHS[depth + 1]?.choices[0]];
    if (level.single || view.last || opened === undefined) break;
    level = {title: view.numbered ? `${view.noun} ${opened}` : keyText(textBytes(opened)),
             view: view.into ?? level.view, single: !view.into, place: level.place};
  }
  return levels;
}

// The id is there so that a new collection with the old name is read anew.
function pathOf(collection, {view, single, pager, place}) {
  const [start = '', offset = ''] = place[pager]?.split('.') ?? [];
  const paging = single ? {single: 1, offset: place.record ?? ''} :
      view === 'records' ? recordsQuestion(place) : {start, offset};
  return `data?${new URLSearchParams({
    view: single && view === 'objects' ? 'object' : view,
    collection: hex(textBytes(collection.name)), id: collection.id,
    name: hex(textBytes(place.name ?? place.prefix ?? '')), partition: place.partition ?? '',
    ...paging,
  })}`;
}

const openedBy = (view, row) => view.numbered ? row.number : bytesText(atob(row.name));

function list(level, {rows, next, incomplete}) {
  const view = VIEWS[level.view];
  const title = (row, index) => {
    if (view.last) return valueLine(atob(row.name));
    return goButton('button.link', `open ${index}`,
                    code(view.numbered ? row.number : keyText(atob(row.name))),
                    {...level.place, [DEPTHS[trail.length].choices[0]]: openedBy(view, row)});
  };
  return [
    rows.length === 0 ?
        quiet(next ? 'This page is empty, but more follow.' : 'Nothing was found.') :
        table('Table of data', [view.noun, ...view.cells], rows.map((row, index) =>
          [index, title(row, index), ...view.cells.map((cell) => CELLS[cell](row))])),
    incomplete && quiet('There are more than can be listed. Give a longer prefix.'),
  ];
}

function steps({view, pager, place}, data) {
  if (view === 'records') return recordSteps(place, data);
  return pageSteps(pager, addressOf({...place, [pager]: undefined}),
                   data?.next && `${data.next.start}.${data.next.offset}`,
                   data && count(data.rows.length, 'row'));
}

function expiry(atMs) {
  return [html('time', moment(atMs)), atMs > nowMs && `, in ${duration(atMs - nowMs)}`];
}

function item([row]) {
  if (!row) return quiet('It no longer exists.');
  const value = atob(row.value);
  const facts = {Name: row.name && code(bytesText(atob(row.name))), Size: size(row.size_bytes),
                 Time: CELLS.Time(row), Expires: row.expires_ms > 0 && expiry(row.expires_ms),
                 Details: CELLS.Details(row)};
  const forms = formsOf(value, isCut(row));
  const chosen = forms.get(here().as) ?? forms.get('stored');
  return [
    html('dl', Object.entries(facts).filter(([, fact]) => fact).map(
        ([name, fact]) => html('div', html('dt', name), html('dd', fact)))),
    html('p.steps', {'data-key': 'forms'}, [...forms].map(([name, form]) => html('button', {
      type: 'button', 'data-action': name, 'data-go': addressOf({...here(), as: name}),
      'aria-pressed': form === chosen}, form.title))),
    chosen.draw(),
    isCut(row) && quiet(`This is the first ${size(value.length)}. The command line has it all.`),
  ];
}

// Going in puts the focus on the title, and coming back on the row that was opened.
function moveFocus() {
  const former = shownTrail;
  shownTrail = trail;
  if (former.length === 0 || former.length === trail.length) return;
  if (document.activeElement.closest('#search, #jump, dialog, nav')) return;
  const view = VIEWS[trail.at(-1).view];
  const index = feed.data?.rows.findIndex(
      (row) => openedBy(view, row) === former[trail.length]?.opened);
  (document.querySelector(`[data-action="open ${index}"]`) ?? byId('place')).focus();
}

function showFound() {
  const level = trail.at(-1);
  if (!level) return;
  const {data, error} = feed;
  byId('found').className = data || error ? '' : 'stale';
  // What was shown before stays until the answer comes, so that the page does not jump.
  if (!data && !error && shownTrail.length > 0) return;
  byId('jump').hidden = level.view !== 'records' || level.single;
  show('found',
       html('p.links', {'data-key': 'trail', id: 'place', tabindex: -1},
            trail.length > 1 && trail.map((one, index) => one === level ? html('b', one.title) :
                [goButton('button.link', `back ${index}`, one.title, one.place), '›'])),
       error ? html('p', {role: 'alert', 'data-key': 'error'}, html('b', 'Nothing is shown. '),
                    error, feed.triesAgain && html('small', ' This page keeps trying.')) :
           !data ? quiet('Asking the node…') :
           level.single ? item(data.rows) : list(level, data),
       !level.single && steps(level, data));
  if (data || error) moveFocus();
}

function whyNothing(cluster, listing, name) {
  if (cluster.keysHidden) return 'This address shows no data.';
  if (!listing.data) return listing.error || 'Asking the node…';
  if (name === undefined) return 'You may read no collection. Ask for the right to read one.';
  return [html('b', `The collection ${name} is gone. `),
          'It was dropped or renamed, or you may not read it.'];
}

export function showData(cluster, {collections: listing}) {
  const all = here().page !== 'data' ? [] : cluster.collections.filter(
      (one) => one.name && !one.dropping && one.type in FIRST_VIEWS);
  if (all.length > 0 && here().collection === undefined) settle({collection: all[0].name});
  const {collection: name} = here();
  const chosen = all.find((one) => one.name === name);
  byId('search').hidden = all.length === 0;
  select('data-collection', [!chosen && ['', 'Choose one'],
                             ...all.map((one) => [one.name, one.name])], chosen ? name : '');
  nowMs = cluster.nowMs;
  trail = chosen ? trailOf(chosen.type, here()) : [];
  feed.follow(chosen ? pathOf(chosen, trail.at(-1)) : '', ONCE);
  if (chosen) return showFound();
  shownTrail = [];
  byId('jump').hidden = true;
  byId('found').className = '';
  show('found', quiet(whyNothing(cluster, listing, name)));
}

function search() {
  const collection = byId('data-collection').value;
  const prefix = byId('prefix').value || undefined;
  if (collection) go(addressOf({page: 'data', collection, prefix}));
}

function jump() {
  const choices = jumpTo(byId('target').value.trim());
  byId('target').setCustomValidity(
      choices ? '' : 'Give an offset, or a time such as 14:30 or 2030-01-31 14:30:05.');
  if (byId('target').reportValidity()) choose(choices);
}

// A step to the same place reads it again. Until then, the rows belong to the former place.
onMove(() => {
  feed.follow('');
  byId('found').className = 'stale';
  byId('prefix').value = here().prefix ?? '';
});
byId('find').addEventListener('click', search);
byId('data-collection').addEventListener('change', search);
byId('prefix').addEventListener('keydown', (event) => event.key === 'Enter' && search());
byId('leap').addEventListener('click', jump);
byId('target').addEventListener('keydown', (event) => event.key === 'Enter' && jump());
byId('target').addEventListener('input', (event) => event.target.setCustomValidity(''));

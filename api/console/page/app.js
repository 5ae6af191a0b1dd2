// Runs the console: shows the node's answers, and handles input.
//
// The page only reads. docs/operate/monitoring.md describes what it shows.

import {showCalls} from './calls.js';
import {Cluster} from './cluster.js';
import {showData} from './data.js';
import {byId, html, quiet, select, show} from './dom.js';
import {Feed, isGone, readCollections} from './feed.js';
import {Heat} from './heat.js';
import {HeatPicture} from './heat_picture.js';
import {showHotKeys} from './hot_keys.js';
import {addressOf, choose, go, here, isRelayed, onMove, readAddress} from './place.js';
import {goneRange, rangeDetails} from './range.js';
import {listedCollection, showRanges} from './ranges.js';
import {showSummary} from './summary.js';
import {clientsTable, collectionsTable, decisionList, storesTable, waitsTable} from './tables.js';

const PAUSE_MS = 4000;
const MAP_PAUSE_MS = 5000;
const LONG_MAP_PAUSE_MS = 10000;
const MAP_ROWS = 24;
const MAP_COLUMNS = 120;
// These lists have fixed options. Each stands for a choice of the place.
const FIXED_CHOICES = {measure: 'measure', span: 'span', 'calls-span': 'span', order: 'order'};

const feeds = {
  overview: new Feed(showAll),
  problems: new Feed(showAll),
  collections: new Feed(showAll, readCollections),
  heat: new Feed(showAll),
  range: new Feed(showAll),
  ranges: new Feed(showAll),
  loads: new Feed(showAll),
  calls: new Feed(showAll),
};
const dialog = byId('range-dialog');
// The map marks the range that was opened last.
let selectedId = '';
let heat = null;
let picture = null;
let frame = 0;
let copiedTimer = 0;

const pending = (feed) => quiet(feed.error || 'Asking the node…');

function showMap(cluster) {
  const feed = feeds.heat;
  const usable = feed.data?.rows.length > 0 && feed.data.columns.length > 0;
  heat = usable ? new Heat(cluster, feed.data, byId('measure').value) : null;
  byId('figures').hidden = !heat;
  byId('heat').className = feed.stale ? 'stale' : '';
  if (!heat) {
    picture = null;
    show('story', feed.data ? quiet('There are no ranges to show.') : pending(feed));
    show('heat');
    return;
  }
  show('story', feed.stale ? html('p', html('b', 'This map is old. '), feed.error) : heat.story());
  // The style sheet decides how wide the drawing is, which shows only once there is one.
  if (!byId('plot')) show('heat', new HeatPicture(heat, 0).draw(selectedId));
  picture = new HeatPicture(heat, byId('plot').clientWidth);
  show('heat', picture.draw(selectedId));
  show('heat-table', byId('figures').open && heat.table());
}

function showTables(cluster) {
  const parts = {
    stores: () => storesTable(cluster),
    collections: () => collectionsTable(cluster, feeds.collections),
    clients: () => clientsTable(cluster),
    waits: () => waitsTable(cluster),
    decisions: () => decisionList(cluster, cluster.overview.decisions),
  };
  for (const [id, content] of Object.entries(parts)) {
    byId(id).className = feeds.overview.stale ? 'stale' : '';
    show(id, cluster.overview ? content() : pending(feeds.overview));
  }
}

const mappedCollection = () => (here().page === 'cluster' && here().collection) || '0';

function showChoices(cluster) {
  const ids = new Set(['0', ...cluster.collections.map((one) => one.id), mappedCollection()]);
  select('collection', [...ids].map(
      (id) => [id, id === '0' ? 'all collections' : cluster.nameOf(id)]), mappedCollection());
}

function showRange(cluster) {
  if (!dialog.open) return;
  const feed = feeds.range;
  show('range-title', `Range ${selectedId}`);
  show('range', isGone(feed, feeds) ? goneRange(cluster, selectedId, feeds.heat.data?.events) : [
    feed.stale && html('p.notice', html('b', 'These details are old. '), feed.error),
    feed.data ? rangeDetails(cluster, feed.data) : pending(feed),
  ]);
}

// Answers that come together are shown together. A fault in one part leaves the others working.
function showAll() {
  if (frame !== 0) return;
  frame = requestAnimationFrame(() => {
    frame = 0;
    const cluster = new Cluster(feeds);
    for (const part of [showSummary, showChoices, showMap, showHotKeys, showTables, showRange,
                        showRanges, showCalls, showData]) {
      try {
        part(cluster, feeds);
      } catch (error) {
        reportError(error);
      }
    }
  });
}

function followMap() {
  const seconds = Number(byId('span').value);
  const query = new URLSearchParams({
    span_seconds: seconds,
    columns: MAP_COLUMNS,
    rows: MAP_ROWS,
    measure: `HEAT_MEASURE_${byId('measure').value}`,
    collection_id: mappedCollection(),
  });
  feeds.heat.follow(`heat?${query}`, seconds < 3600 ? MAP_PAUSE_MS : LONG_MAP_PAUSE_MS);
}

// The figures of calls come with the map, whose rows this page does not need.
function followCalls() {
  const query = new URLSearchParams(
      {span_seconds: byId('calls-span').value, columns: MAP_COLUMNS, rows: 1});
  feeds.calls.follow(here().page === 'calls' ? `heat?${query}` : '', MAP_PAUSE_MS);
}

function followRanges() {
  const {page, from = '', range} = here();
  const query = new URLSearchParams({collection_id: listedCollection(), from_range_id: from});
  feeds.ranges.follow(page === 'ranges' ? `ranges?${query}` : '', PAUSE_MS);
  feeds.loads.follow(page === 'cluster' ? 'loads' : '', PAUSE_MS);
  feeds.range.follow(range ? `range?${new URLSearchParams({range_id: range})}` : '', PAUSE_MS);
}

// An address may hold anything, so a list falls back on its default.
function openPlace() {
  const {page, range} = here();
  for (const [id, name] of Object.entries(FIXED_CHOICES)) {
    const options = [...byId(id).options];
    (options.find((one) => one.value === here()[name]) ??
        options.find((one) => one.defaultSelected) ?? options[0]).selected = true;
  }
  byId('parts').hidden = page !== 'cluster';
  for (const name of ['ranges', 'calls', 'data']) byId(`${name}-page`).hidden = page !== name;
  for (const link of document.querySelectorAll('nav a')) {
    link.ariaCurrent = link.hash === `#${page}` ? 'page' : null;
  }
  byId('pages').hidden = isRelayed() || location.pathname !== '/';
  byId('tooltip').hidden = true;
  followMap();
  followCalls();
  followRanges();
  selectedId = range || selectedId;
  if (!range) dialog.close();
  else if (!dialog.open) dialog.showModal();
  showRange(new Cluster(feeds));
  showAll();
}

// A row that stands for several ranges leads to their list.
function openRow({range_id: id, ranges, collection_id: collection}) {
  if (id === '0') return;
  if (ranges > 1) go(addressOf({page: 'ranges', collection, from: id}));
  else choose({range: id});
}

// Only pages from the loopback or with TLS get the clipboard. Others copy a selection.
async function copy(button) {
  const code = button.previousElementSibling;
  getSelection().selectAllChildren(code);
  let copied = true;
  try {
    await navigator.clipboard.writeText(code.textContent);
  } catch {
    copied = document.execCommand('copy');
  }
  // An open dialog covers everything that is not inside it.
  (button.closest('dialog') ?? document.body).append(byId('copied'));
  show('copied', copied ? 'Copied.' : 'The command is selected. Copy it with your keyboard.');
  clearTimeout(copiedTimer);
  copiedTimer = setTimeout(() => show('copied'), 2500);
}

function pointOnMap(event) {
  if (!picture || !event.target.closest('#plot')) return null;
  const {left, top} = byId('plot').getBoundingClientRect();
  return picture.at(event.clientX - left, event.clientY - top);
}

function showTooltip(event) {
  const point = pointOnMap(event);
  const tooltip = byId('tooltip');
  tooltip.hidden = !point;
  if (!point) return;
  show('tooltip', point.tip);
  const room = document.documentElement.clientWidth - tooltip.offsetWidth - 8;
  const below = event.clientY + 18 + tooltip.offsetHeight < innerHeight;
  tooltip.style.left = `${Math.max(8, Math.min(event.clientX + 14, room))}px`;
  tooltip.style.top = `${event.clientY + (below ? 18 : -12 - tooltip.offsetHeight)}px`;
}

function onClick(event) {
  const button = event.target.closest('button');
  const row = pointOnMap(event)?.row ?? heat?.rows[button?.dataset.row];
  if (row) openRow(row);
  else if (button?.dataset.range) choose({range: button.dataset.range});
  else if (button?.dataset.go) go(button.dataset.go);
  else if (button?.hasAttribute('data-copy')) copy(button);
  else if (button?.id === 'close') dialog.close();
  else if (event.target === dialog && event.offsetX < 0) dialog.close();
}

document.addEventListener('click', onClick);
document.addEventListener('visibilitychange', showAll);
byId('heat').addEventListener('pointermove', showTooltip);
byId('heat').addEventListener('pointerleave', () => byId('tooltip').hidden = true);
for (const [id, name] of Object.entries({...FIXED_CHOICES, collection: 'collection'})) {
  byId(id).addEventListener('change', () => choose({[name]: byId(id).value}));
}
byId('ranges-collection').addEventListener(
    'change', (event) => go(addressOf({page: 'ranges', collection: event.target.value})));
byId('figures').addEventListener('toggle', showAll);
dialog.addEventListener('close', () => {
  if (!dialog.open && here().range) choose({range: undefined});
});
addEventListener('resize', showAll);
// A node that hangs causes no event, so the page must notice by itself that its data grows old.
setInterval(() => Object.values(feeds).some((feed) => feed.stale) && showAll(), 1000);

onMove(openPlace);
readAddress();
for (const name of ['overview', 'problems', 'collections']) feeds[name].follow(name, PAUSE_MS);

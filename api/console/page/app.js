// Runs the console: shows the node's answers, and handles input.
//
// The page only reads. docs/operate/monitoring.md describes what it shows.

import {showCalls} from './calls.js';
import {Cluster} from './cluster.js';
import {showData} from './data.js';
import {byId, html, quiet, show} from './dom.js';
import {Feed, readCollections, takeSecret} from './feed.js';
import {Heat} from './heat.js';
import {HeatPicture} from './heat_picture.js';
import {rangeDetails} from './range.js';
import {showSummary} from './summary.js';
import {clientsTable, collectionsTable, decisionList, storesTable, waitsTable} from './tables.js';
import {count} from './text.js';

const PAUSE_MS = 4000;
const MAP_PAUSE_MS = 5000;
const LONG_MAP_PAUSE_MS = 10000;
const MAP_ROWS = 24;
const MAP_COLUMNS = 120;

const feeds = {
  overview: new Feed(showAll),
  problems: new Feed(showAll),
  collections: new Feed(showAll, readCollections),
  heat: new Feed(showAll),
  range: new Feed(showAll),
  calls: new Feed(showAll),
};
const dialog = byId('range-dialog');
// `ranges` is the number of ranges in the row that was clicked.
let selected = {id: '', ranges: 1};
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
  if (!byId('plot')) show('heat', new HeatPicture(heat, 0).draw(selected.id));
  picture = new HeatPicture(heat, byId('plot').clientWidth);
  show('heat', picture.draw(selected.id));
  show('heat-table', byId('figures').open && heat.table());
}

function showTables(cluster) {
  const parts = {
    stores: () => storesTable(cluster),
    collections: () => collectionsTable(cluster, feeds.collections),
    clients: () => clientsTable(cluster),
    waits: () => waitsTable(cluster),
    decisions: () => decisionList(cluster.overview.decisions, cluster.nowMs, true),
  };
  for (const [id, content] of Object.entries(parts)) {
    byId(id).className = feeds.overview.stale ? 'stale' : '';
    show(id, cluster.overview ? content() : pending(feeds.overview));
  }
}

function showChoices(cluster) {
  const chosen = byId('collection').value;
  const ids = new Set(['0', ...cluster.collections.map((one) => one.id), chosen]);
  show('collection', [...ids].map((id) => html('option', {value: id, 'data-key': id},
      id === '0' ? 'all collections' : cluster.nameOf(id))));
}

function showRange(cluster) {
  if (!dialog.open) return;
  const feed = feeds.range;
  show('range-title', `Range ${selected.id}`);
  show('range',
       selected.ranges > 1 &&
           quiet(`The row stands for ${count(selected.ranges, 'range')}. This is the first.`),
       feed.stale && html('p.notice', html('b', 'These details are old. '), feed.error),
       feed.data ? rangeDetails(cluster, feed.data) : pending(feed));
}

// Answers that come together are shown together. A fault in one part leaves the others working.
function showAll() {
  if (frame !== 0) return;
  frame = requestAnimationFrame(() => {
    frame = 0;
    const cluster = new Cluster(feeds);
    for (const part of [showSummary, showChoices, showMap, showTables, showRange, showCalls,
                        showData]) {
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
    collection_id: byId('collection').value,
  });
  feeds.heat.follow(`heat?${query}`, seconds < 3600 ? MAP_PAUSE_MS : LONG_MAP_PAUSE_MS);
  showAll();
}

// The figures of calls come with the map, whose rows this page does not need.
function followCalls() {
  const query = new URLSearchParams(
      {span_seconds: byId('calls-span').value, columns: MAP_COLUMNS, rows: 1});
  feeds.calls.follow(byId('calls-page').hidden ? '' : `heat?${query}`, MAP_PAUSE_MS);
  showAll();
}

function openPage() {
  const page = ['#calls', '#data'].includes(location.hash) ? location.hash : '#cluster';
  takeSecret(page);
  byId('parts').hidden = page !== '#cluster';
  byId('calls-page').hidden = page !== '#calls';
  byId('data-page').hidden = page !== '#data';
  for (const link of document.querySelectorAll('nav a')) {
    link.ariaCurrent = link.hash === page ? 'page' : null;
  }
  followCalls();
}

function openRange(id, ranges = 1) {
  if (id === '0') return;
  selected = {id, ranges};
  feeds.range.follow(`range?${new URLSearchParams({range_id: id})}`, PAUSE_MS);
  byId('tooltip').hidden = true;
  if (!dialog.open) dialog.showModal();
  showRange(new Cluster(feeds));
  showAll();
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
  if (row) openRange(row.range_id, row.ranges);
  else if (button?.dataset.range) openRange(button.dataset.range);
  else if (button?.hasAttribute('data-copy')) copy(button);
  else if (button?.id === 'close') dialog.close();
  else if (event.target === dialog && event.offsetX < 0) dialog.close();
}

document.addEventListener('click', onClick);
document.addEventListener('visibilitychange', showAll);
byId('heat').addEventListener('pointermove', showTooltip);
byId('heat').addEventListener('pointerleave', () => byId('tooltip').hidden = true);
byId('choices').addEventListener('change', followMap);
byId('figures').addEventListener('toggle', showAll);
dialog.addEventListener('close', () => {
  if (!dialog.open) feeds.range.follow('');
});
byId('calls-span').addEventListener('change', followCalls);
addEventListener('hashchange', openPage);
addEventListener('resize', showAll);
// A node that hangs causes no event, so the page must notice by itself that its data grows old.
setInterval(() => Object.values(feeds).some((feed) => feed.stale) && showAll(), 1000);

// `rasputin console` serves the page below a secret path, and has no other pages.
byId('pages').hidden = location.pathname !== '/';

openPage();
for (const name of ['overview', 'problems', 'collections']) feeds[name].follow(name, PAUSE_MS);
followMap();

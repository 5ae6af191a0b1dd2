// Builds the tables below the map: stores, collections, clients, waits and decisions.

import {META_COLLECTION, requestsOf, withoutEndedBeginnings} from './cluster.js';
import {html, pill, quiet, rangeLink, table} from './dom.js';
import {goButton} from './paging.js';
import {storeState} from './summary.js';
import {ago, capital, count, duration, named, number, rate, size, sum} from './text.js';

const ROWS_MAX = 100;
// Further waits and decisions are folded away.
const LINES_SHOWN = 8;
// A store that has run for longer has lost no decision that is still of interest.
const RECENT_START_SECONDS = 86400;
// A row of clients names this many addresses and libraries.
const NAMES_SHOWN = 3;
// Shorter waits are part of ordinary work.
const HELD_UP_MS = 1000;
// See api/nodes/node_of_store.h.
const NODE = 'rasputin/node';
const NUMBER = 'rasputin/store-number';

const WAITERS = {
  WAITER_TRANSACTION: ['transaction'],
  WAITER_REQUEST: ['request'],
  WAITER_SUBSCRIPTION: ['subscription'],
  WAITER_WATCH: ['watch', 'watches'],
  WAITER_LOG_READER: ['reader of a log', 'readers of logs'],
};
const KINDS = {
  DECISION_KIND_SPLIT: 'Split',
  DECISION_KIND_MERGE: 'Merge',
  DECISION_KIND_REPLICAS: 'Move of copies',
  DECISION_KIND_LEASE: 'New leader',
};
const OUTCOMES = {
  DECISION_OUTCOME_NOT_TAKEN: ['plain', 'not done'],
  DECISION_OUTCOME_BEGUN: ['plain', 'begun'],
  DECISION_OUTCOME_DONE: ['good', 'done'],
  DECISION_OUTCOME_FAILED: ['warn', 'failed'],
};

const small = (text) => text && html('small', text);
const labels = (map) => Object.entries(map ?? {}).map((pair) => pair.join('=')).sort().join(', ');

function few(all) {
  const names = [...new Set(all)].filter(Boolean);
  const more = names.length - NAMES_SHOWN;
  return names.slice(0, NAMES_SHOWN).join(', ') + (more > 0 ? ` and ${number(more)} more` : '');
}

const rest = (all, noun) =>
  all.length > ROWS_MAX && quiet(`The table leaves out ${count(all.length - ROWS_MAX, noun)}.`);

function disk(one) {
  if (one.disk_bytes === '0') return 'not known';
  const used = (1 - one.disk_free_bytes / one.disk_bytes).toFixed(2);
  return [html('meter', {value: used, 'aria-label': 'Share of the disk in use'}),
          small(`${size(one.disk_free_bytes)} free of ${size(one.disk_bytes)}`)];
}

// A further store names its node in a label, and the first one is that node's peer address.
function placeOf(store, cluster) {
  const {[NODE]: node = store.peer_address, [NUMBER]: place = '1', ...given} = store.locality ?? {};
  const hasSiblings = cluster.stores.some((one) => one.store.locality?.[NODE] === node);
  return [small(hasSiblings && `number ${place} of node ${node}`), small(labels(given))];
}

export function storesTable(cluster) {
  const headings = ['Store', 'State', 'Version', '#Up for', '#Replicas', '#Leads', '#Reads/s',
                    '#Writes/s', '#Cores', 'Disk'];
  const rows = cluster.stores.map((one) => {
    const {store, load} = one;
    const known = [store.store_id,
      [`Store ${store.store_id}`, small(store.client_address), ...placeOf(store, cluster)],
      [pill(...storeState(one)), small(one.not_ready.trim())]];
    if (!one.reachable) return [...known, quiet('Nothing is known while it does not answer.')];
    if (!one.program) return [...known, quiet('Its program is too old to describe itself.')];
    return [...known, one.program, duration(1000 * one.uptime_seconds), number(one.replicas),
            count(one.leaders, 'range'), rate(load?.reads_per_second ?? 0),
            rate(load?.writes_per_second ?? 0), (load?.cpu_cores ?? 0).toFixed(2), disk(one)];
  });
  return [table('Table of stores', headings, rows),
          small('A replica is a copy of a range. The load includes the cluster’s own requests.')];
}

// A shortened answer has no options, which does not mean that they are the defaults.
function settings({options = {}, type}, shortened) {
  if (type === 'COLLECTION_TYPE_CLIENT_LEASES') return 'made by the cluster';
  if (shortened) return '';
  const set = (name) => Number(options[name]) > 0;
  const kept = type === 'COLLECTION_TYPE_ETCD' ? 'changes' : 'records';
  const required = labels(options.placement?.required_labels);
  const preferred = labels(options.placement?.leader_labels);
  return [
    set('replication_factor') && count(options.replication_factor, 'copy', 'copies'),
    options.durability === 'DURABILITY_ASYNC' && 'answers writes early',
    options.real_time_order && 'real-time order',
    set('history_retention_ms') && `history for ${duration(options.history_retention_ms)}`,
    set('quota_bytes') && `quota of ${size(options.quota_bytes)}`,
    set('partitions') && count(options.partitions, 'partition'),
    set('retention_ms') && `keeps ${kept} for ${duration(options.retention_ms)}`,
    set('retention_bytes') && `keeps ${size(options.retention_bytes)} a partition`,
    options.no_record_isolation && 'isolates no records',
    set('keep_ms') && `keeps replaced objects for ${duration(options.keep_ms)}`,
    options.levels?.map((level) => `${duration(level.interval_ms)} steps for ` +
        (level.keep_ms === '0' ? 'ever' : duration(level.keep_ms))).join(', '),
    required && `only on stores with ${required}`,
    preferred && `prefers leaders with ${preferred}`,
    Object.values(options.split ?? {}).some(Number) && 'own thresholds for splits',
  ].filter(Boolean).join(' · ') || 'defaults';
}

// Nodes may have different ranges of ports.
function keyspacePorts(cluster, collection) {
  const slotNumber = collection?.options?.keyspace?.slot_number;
  if (!slotNumber) return '';
  const ports = new Set(cluster.stores.filter((one) => one.store.etcd_port > 0)
      .map((one) => one.store.etcd_port + slotNumber - 1));
  return ports.size === 0 ? 'no node has --etcd-ports' : `port ${[...ports].join(', ')}`;
}

function keyspaceState(keyspace) {
  if (!keyspace || keyspace.revision === '0') return '';
  return [
    keyspace.loading && 'being loaded',
    `revision ${keyspace.revision}`,
    keyspace.compacted_revision === '0' ? 'never compacted' :
                                          `compacted at ${keyspace.compacted_revision}`,
    `${count(keyspace.keys, 'key')} in ${size(keyspace.live_bytes)}`,
    `${size(keyspace.old_bytes)} of old values`,
    count(keyspace.leases, 'lease'),
    count(keyspace.watches, 'watch', 'watches'),
    keyspace.watch_lag !== '0' && `the slowest is ${count(keyspace.watch_lag, 'revision')} behind`,
  ].filter(Boolean).join(' · ');
}

// Without names, a collection that is set aside looks like any other damaged one.
function collectionState(one) {
  if (one.dropping) return 'being dropped';
  if (one.loss) return one.loss.name === one.name ? 'damaged' : 'damaged, set aside';
  if (Number(one.closed_by ?? 0) !== 0) return 'closed for restoring';
  return one.ready ? one.over_quota && 'over its quota' : 'being created';
}

function sizeOfCollection({size_bytes: bytes, unsized_ranges: unsized}) {
  if (!(unsized > 0)) return size(bytes);
  return bytes === '0' ? 'not known' : `at least ${size(bytes)}`;
}

// Says what the table lacks.
function collectionNotes(cluster) {
  const {collections, ranges} = cluster.overview;
  const dropped = collections.filter((one) => cluster.isDropped(one.collection_id));
  const unled = ranges - sum(cluster.stores.map((one) => one.leaders));
  return [
    dropped.length > 0 && quiet(
        `Gone: ${few(dropped.map((one) => cluster.nameOf(one.collection_id)))}. The cluster will ` +
        `merge away ${count(sum(dropped.map((one) => one.ranges)), 'empty range')}.`),
    unled > 0 && quiet(`The figures lack ${count(unled, 'range')} whose leader has not reported.`),
  ];
}

export function collectionsTable(cluster, feed) {
  const uses = new Map(cluster.overview.collections.map((one) => [one.collection_id, one]));
  const ids = [...new Set([...cluster.collections.map((one) => one.id), ...uses.keys()])]
      .filter((id) => !cluster.isDropped(id));
  const weight = (id) => id === META_COLLECTION ? -1 :
      ids.length > ROWS_MAX ? requestsOf(uses.get(id)) : 0;
  ids.sort((a, b) => weight(b) - weight(a) || a - b);
  const rows = ids.slice(0, ROWS_MAX).map((id) => {
    const [one, use] = [cluster.collection(id), uses.get(id)];
    const state = one && collectionState(one);
    const known = [id, [cluster.nameOf(id), state && [' ', pill('warn', state)]],
      [cluster.typeOf(id).name, small(keyspacePorts(cluster, one)),
       small(keyspaceState(use?.keyspace))],
      id === META_COLLECTION ? 'says where each range is' : one && settings(one, feed.shortened)];
    if (!use || use.ranges === '0') return [...known, quiet('No leader has reported.')];
    const link = goButton('button.link', `ranges ${id}`, count(use.ranges, 'range'),
                          {page: 'ranges', collection: id});
    const stores = use.store_ids?.length > 0 && `on ${named('store', use.store_ids)}`;
    return [...known, [link, small(stores)], sizeOfCollection(use), rate(use.reads_per_second),
            rate(use.writes_per_second)];
  });
  return [
    feed.error && quiet(`Names and settings are ${feed.data ? 'old' : 'missing'}: ${feed.error}`),
    table('Table of collections',
          ['Name', 'Holds', 'Settings', 'Ranges', '#Size', '#Reads/s', '#Writes/s'], rows),
    rest(ids, 'quieter collection'),
    collectionNotes(cluster),
  ];
}

// Returns the entries of one list of all stores, each with the id of its store.
function ofAllStores(cluster, field) {
  return cluster.stores.flatMap(
      (one) => one[field].map((entry) => ({...entry, store: one.store.store_id})));
}

// The programs of one user and tag share a row. Others are told apart by address and library.
function groupsOfClients(cluster) {
  const groups = new Map();
  for (const one of ofAllStores(cluster, 'clients')) {
    const origin = !one.tag && [one.address, one.user_agent];
    const key = JSON.stringify([one.others, one.user, one.tag, origin]);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(one);
  }
  return [...groups].map(([key, all]) =>
    ({key, all, total: (field) => sum(all.map((one) => one[field] ?? 0))}));
}

function clientRow({key, all, total}) {
  const [{tag, user, others}] = all;
  const each = (field) => all.map((one) => one[field]);
  const name = others ? 'all others' : tag ? html('code', tag) : tag === '' ? 'no tag' : 'hidden';
  const [errors, limited] = [total('errors_per_second'), total('limited_per_second')];
  return [
    key, [name, small(user && `as ${user}`)],
    [few(each('address')), small(few(each('user_agent')))],
    named('store', [...new Set(each('store'))]),
    [rate(total('operations_per_second')), small(limited >= 0.05 && `${rate(limited)} limited`)],
    size(total('bytes_per_second')), errors >= 0.05 ? pill('bad', rate(errors)) : '0',
    [number(total('connections')), small(total('connections') > 0 &&
        `for up to ${duration(1000 * Math.max(...each('age_seconds')))}`)],
    [number(total('open_calls')), small(`of ${number(total('calls'))}`)],
  ];
}

export function clientsTable(cluster) {
  const ahead = (a, b, field) => b.total(field) - a.total(field);
  const groups = groupsOfClients(cluster).sort(
      (a, b) => ahead(a, b, 'operations_per_second') || ahead(a, b, 'connections'));
  const connections = sum(cluster.stores.map((one) => one.connections));
  const total = quiet(connections === 0 ? 'No client is connected.' :
                                          `Clients have ${count(connections, 'connection')}.`);
  if (groups.length === 0) return total;
  const headings = ['Tag and user', 'From', 'To', '#Operations/s', '#Bytes/s', '#Errors/s',
                    '#Connections', '#Open calls'];
  return [total, table('Table of clients', headings, groups.slice(0, ROWS_MAX).map(clientRow)),
          rest(groups, 'smaller group')];
}

export function waitsTable(cluster) {
  const all = ofAllStores(cluster, 'waits')
      .sort((a, b) => a.idle - b.idle || b.longest_ms - a.longest_ms);
  // The worst wait of each kind comes first, so that many of one kind cannot hide another.
  const worst = all.filter((one) => one === all.find((other) => other.waiter === one.waiter));
  const waits = [...new Set([...worst, ...all])];
  if (waits.length === 0) return quiet('Nothing waits.');
  const headings = ['Who', 'State', 'Waits for', 'Where', '#Longest'];
  const rows = waits.slice(0, ROWS_MAX).map((one) => [
    [one.store, one.waiter, one.range_id],
    count(one.count, ...WAITERS[one.waiter] ?? ['call']),
    one.idle ? pill('good', 'up to date') :
        one.longest_ms < HELD_UP_MS ? pill('plain', 'waiting') : pill('warn', 'held up'),
    one.waits_for,
    [`store ${one.store}`, one.collection_id !== '0' && `, ${cluster.nameOf(one.collection_id)}`,
     one.range_id !== '0' && [', ', rangeLink(one.range_id)]],
    one.longest_ms === '0' ? '' : duration(one.longest_ms),
  ]);
  const more = rows.slice(LINES_SHOWN);
  return [table('Table of waits', headings, rows.slice(0, LINES_SHOWN)), more.length > 0 &&
      html('details', html('summary', count(more.length, 'more line')),
           table('Table of more waits', headings, more), rest(waits, 'more line'))];
}

// Stores keep their decisions only in memory.
function missingDecisions(stores) {
  const started = stores.filter((one) => one.program && one.uptime_seconds < RECENT_START_SECONDS);
  const ids = (some) => named('store', some.map((one) => one.store.store_id));
  const [newest] = [...started].sort((a, b) => a.uptime_seconds - b.uptime_seconds);
  const silent = stores.filter((one) => !one.reachable);
  return (newest || silent.length > 0) && html('p', {'data-key': 'missing'}, html('small',
      newest && 'A store forgets its decisions when its node stops. The last to start was ' +
          `${ids([newest])}, ${duration(1000 * Math.max(1, newest.uptime_seconds))} ago. `,
      silent.length > 0 && `Those of ${ids(silent)} are missing.`));
}

// With `storeId`, these are the decisions about one range, as that store knows them.
export function decisionList(cluster, all, storeId) {
  const {nowMs, stores} = cluster;
  const linked = storeId === undefined;
  const missing =
      missingDecisions(stores.filter((one) => linked || one.store.store_id === storeId));
  const decisions = withoutEndedBeginnings(all);
  if (decisions.length === 0) return [quiet('No decision is known.'), missing];
  const items = (some) => html('ul.decisions', some.map((one) => html('li',
      {'data-key': [one.at_ms, one.range_id]},
      html('span.quiet', ago(one.at_ms, nowMs)),
      html('p', html('b', KINDS[one.kind] ?? 'Decision'),
           linked && one.range_id !== '0' && [' of ', rangeLink(one.range_id)], ' ',
           pill(...OUTCOMES[one.outcome] ?? ['plain', 'not known']), ' ',
           capital(one.reason.replace(`range ${one.range_id}: `, ''))))));
  const older = decisions.slice(LINES_SHOWN);
  return [items(decisions.slice(0, LINES_SHOWN)), older.length > 0 &&
      html('details', html('summary', count(older.length, 'older decision')), items(older)),
    missing];
}

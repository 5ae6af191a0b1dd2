// Describes a range as `rasputin explain` does, and offers commands.

import {boundsOf} from './cluster.js';
import {command, html, quiet, rangeLink} from './dom.js';
import {hotKeyAdvice, hotKeyName} from './hot_keys.js';
import {goButton} from './paging.js';
import {decisionList} from './tables.js';
import {ago, capital, count, duration, isPlainWord, keyOperands, named, number, percent, rate, size}
  from './text.js';

const LISTINGS = {
  COLLECTION_TYPE_LOG: 'log ls',
  COLLECTION_TYPE_OBJECT: 'object ls',
  COLLECTION_TYPE_TIMESERIES: 'metrics series',
};

export function keysOf(cluster, id, start, end) {
  if (cluster.keysHidden) return 'They are hidden.';
  const bound = (key, open) => key ? html('code', cluster.boundText(id, key)) : open;
  if (!start && !end) return `All ${cluster.typeOf(id).items}.`;
  return ['From ', bound(start, 'the first'), ' up to ', bound(end, 'the last'), '.'];
}

function leader(cluster, report) {
  // The only voter has a lease without an end, which the report gives as many years.
  if (report.serving && parseFloat(report.lease_left) > 365 * 86400) {
    return `Store ${report.store_id} leads as the only voter, in term ${report.term}.`;
  }
  if (report.serving) {
    return `Store ${report.store_id} leads, with a lease for ` +
        `${number(1000 * parseFloat(report.lease_left ?? 0))} ms more, in term ${report.term}.`;
  }
  const voters = report.range.replicas.filter((one) => one.role !== 'REPLICA_ROLE_LEARNER');
  const missing = cluster.silentStoreIds.filter((id) => voters.some((one) => one.store_id === id));
  if (2 * missing.length >= voters.length) {
    return `No majority answers: ${named('store', missing)} ${missing.length > 1 ? 'are' : 'is'} ` +
        'missing.';
  }
  return report.leader_store_id === '0' ?
      'No leader is known: a majority of these stores must be up.' :
      `Store ${report.leader_store_id} is believed to lead. Store ${report.store_id} answered, ` +
          'which does not.';
}

function change({merge, frozen_by: frozen, dropped, vacant}) {
  if (vacant) return 'It is kept for the next collection, so it is empty.';
  if (dropped) return 'Its collection was dropped, so it is empty.';
  if (frozen) return ['Requests wait while ', rangeLink(frozen.left_range_id), ' absorbs it.'];
  return merge && [merge.abandoned ? 'It gives up a merge with ' : 'It is about to absorb ',
                   rangeLink(merge.right_range_id), '.'];
}

function thresholds(limits) {
  return 'By itself, above ' + [
    size(limits.size_bytes),
    limits.requests_per_second > 0 && `${number(limits.requests_per_second)} requests/s`,
    limits.read_bytes_per_second > 0 && `${size(limits.read_bytes_per_second)}/s read`,
    limits.written_bytes_per_second > 0 && `${size(limits.written_bytes_per_second)}/s written`,
    limits.cpu_millicores > 0 ? `${(limits.cpu_millicores / 1000).toFixed(2)} cores` :
                                'or when its store is near its limit and another has room',
  ].filter(Boolean).join(', ') + '.';
}

function facts(cluster, report, start, end) {
  const {range, load} = report;
  const id = range.collection_id;
  const stores = range.replicas.map((one) => one.store_id +
      (one.role === 'REPLICA_ROLE_LEARNER' ? ' (does not vote)' : ''));
  return {
    'Collection': [cluster.nameOf(id), cluster.typeOf(id).name && ` (${cluster.typeOf(id).name})`],
    'Keys': keysOf(cluster, id, start, end),
    'Replicas': `${capital(named('store', stores))}, in generation ${range.generation}.`,
    'Leader': leader(cluster, report),
    'Under way': change(range),
    'Size': load ? `About ${size(report.approximate_bytes)}.` :
                   'It is not known, because only a leader measures it.',
    'Load': load &&
        `${rate(load.reads_per_second)} reads/s (${size(load.read_bytes_per_second)}/s), ` +
        `${rate(load.writes_per_second)} writes/s (${size(load.written_bytes_per_second)}/s) and ` +
        `${load.cpu_cores.toFixed(3)} cores. At most ${rate(load.peak_requests_per_second)} ` +
        `requests/s in the last ${duration(1000 * load.observed_seconds)}.`,
    'Hot keys': report.hot_keys?.length > 0 && report.hot_keys.map((one) => html('p',
        hotKeyName(one), ` has ${percent(one.share)} of the requests, and ` +
        `${percent(one.write_share)} of those write. `, hotKeyAdvice(one))),
    'Age': load && `${duration(1000 * load.age_seconds)} since its last split.`,
    // The upper 48 bits of a version are milliseconds.
    'Locks': report.locks > 0 && `${number(report.locks)}, the oldest for ` +
        `${duration(cluster.nowMs - report.oldest_lock_version / 65536)}. ` +
        `${count(report.waiting_requests, 'request waits', 'requests wait')}.`,
    'History': report.keeps_history && `From version ${report.oldest_version} on. It is kept for ` +
        `${duration(report.history_retention_ms)}, and held by ` +
        `${count(report.history_holds, 'node')}.`,
    'Splits': range.collection_type === 'COLLECTION_TYPE_ETCD' ? 'Never: a keyspace stays whole.' :
        report.thresholds && thresholds(report.thresholds),
  };
}

function commands(cluster, report, start, end) {
  const {range} = report;
  const offer = (purpose, line) => [quiet(purpose), command(`rasputin ${line}`)];
  const {name, type} = cluster.collection(range.collection_id) ?? {};
  const where = name && /^[\w.-]+$/.test(name) && `--collection=${name}`;
  const other = report.members.find(
      (one) => one.store_id !== report.leader_store_id && one.supported && range.replicas.some(
          (replica) => replica.store_id === one.store_id && /VOTER|UNSPEC/.test(replica.role)));
  const address = cluster.stores.find((one) => one.store.store_id === cluster.overview.store_id)
      ?.store.client_address;
  return [
    offer('Show all its figures:', `range describe ${range.range_id}`),
    where && type === 'COLLECTION_TYPE_KV' && [
      offer('Explain it in a terminal:', `explain ${where} ${keyOperands(start)}`),
      offer('List its first keys:', `kv scan ${where} --keys-only --limit=20 ` +
            (end ? keyOperands(start, end) : keyOperands(start))),
    ],
    where && LISTINGS[type] && offer('List what its collection holds:',
                                     `${LISTINGS[type]} ${where}`),
    other && offer(`Let store ${other.store_id} lead it:`,
                   `lease transfer ${range.range_id} ${other.store_id}`),
    address && isPlainWord(address) &&
        quiet('To reach this node, add ', html('code',
            `--endpoints=${address} --cluster-id=${cluster.overview.cluster_id}`), '.'),
  ];
}

// The id of a range is never used again, so a range that the cluster does not know was absorbed or
// has never existed. `events` are those of the heat map.
export function goneRange(cluster, id, events = []) {
  const merge = events.find((one) => /MERGE/.test(one.kind) && one.other_range_id === id);
  return [
    html('p', html('b', `Range ${id} no longer exists. `), merge ?
        ['Its neighbour, ', rangeLink(merge.range_id),
         `, absorbed it ${ago(merge.at_ms, cluster.nowMs)}, and now has its keys.`] :
        'If the number is right, a neighbour has absorbed it, and now has its keys.'),
    html('p', goButton('button.link', 'ranges', 'List the present ranges', {page: 'ranges'})),
  ];
}

export function rangeDetails(cluster, report) {
  const {range} = report;
  const [start, end] = boundsOf(range);
  return [
    html('dl', Object.entries(facts(cluster, report, start, end)).filter(([, fact]) => fact).map(
        ([name, fact]) => html('div', {'data-key': name}, html('dt', name), html('dd', fact)))),
    html('h3', 'Decisions'),
    html('div', {'data-key': 'decisions'},
         decisionList(cluster, report.decisions, report.store_id)),
    html('h3', 'Commands'),
    html('div', {'data-key': 'commands'}, commands(cluster, report, start, end)),
  ];
}

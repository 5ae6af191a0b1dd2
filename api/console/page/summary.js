// Writes the headline, the notices and the problems.

import {META_COLLECTION, requestsOf} from './cluster.js';
import {byId, command, html, pill, quiet, rangeLink, show} from './dom.js';
import {capital, clock, count, duration, named, number, sum} from './text.js';

// `who` names one store, or several with `many`.
const TITLES = {
  'store-silent': (who, many) => `${who} ${many ? 'do' : 'does'} not answer`,
  'range-without-leader': () => 'some keys cannot be read or written',
  'range-short-of-replicas': () => 'some ranges have too few copies',
  'range-badly-spread': () => 'ranges depend on one failure domain',
  'preference-unmet': () => 'leaders are not where preferred',
  'requirement-unmet': () => 'a collection lacks required stores',
  'replica-damaged': (who) => `data on ${who} is damaged`,
  'replica-halted': () => 'a replica has halted',
  'split-brain': () => 'keys are served twice',
  'replicas-differ': () => 'the replicas of a range differ',
  'replica-replaced': (who) => `${who} had to halt a replica`,
  'store-sick': (who) => `${who} fares worse than the others`,
  'compactions-behind': (who) => `compactions are behind on ${who}`,
  'async-writes-lost': (who) => `${who} has lost early writes`,
  'messages-damaged': (who) => `messages to ${who} arrive damaged`,
  'store-quarantined': (who) => `${who} was set aside as damaged`,
  'disk-nearly-full': (who) => `disk space is running out on ${who}`,
  'disk-full': (who) => `no disk space is left on ${who}`,
  'disk-stalled': (who) => `writes to disk hang on ${who}`,
  'shard-hung': (who, many) => `${who} ${many ? 'hang' : 'hangs'}`,
  'flags-differ': () => 'the flags of the nodes differ',
  'clock-unconfirmed': (who) => `the clock of ${who} has jumped`,
  'range-in-the-future': () => 'a wrong clock has dated some ranges',
  'clock-differs': () => 'the clocks of the nodes differ',
  'open-to-network': () => 'the cluster is open to the network',
  'too-few-files': (who) => `${who} may open too few files`,
  'clients-suffer': () => 'calls keep failing or waiting',
  'token-expires': () => 'a token must be replaced',
  'certificate-expires': () => 'a certificate must be replaced',
  'tls-folder-refused': () => 'new certificates are unusable',
  'collection-damaged': () => 'a collection has lost data',
  'collection-set-aside': () => 'a damaged collection is set aside',
  'creation-stuck': () => 'the creation of a collection is stuck',
  'collection-over-quota': () => 'a collection is over its quota',
  'collection-near-quota': () => 'a collection is near its quota',
  'backup-failing': () => 'a backup fails',
  'backup-overdue': () => 'a backup is overdue',
  'etcd-port-closed': (who) => `a port for etcd is closed on ${who}`,
  'etcd-open-elsewhere': () => 'another port leaves a keyspace open',
  'etcd-tls-differs': (who) => `a keyspace lacks its TLS on ${who}`,
  'etcd-not-compacted': () => 'a keyspace needs a compaction',
  'metrics-doubled': () => 'metrics may count twice',
  'metrics-refused': () => 'metrics are refused',
  'log-group-stuck': () => 'a group of readers cannot go on',
  'log-group-behind': () => 'readers are about to lose records',
  'subscriber-behind': () => 'a subscriber is far behind',
  'log-stream-lopsided': () => 'a stream uses only one of its partitions',
  'metric-at-series-limit': () => 'a metric gets no new series',
  'metric-many-series': () => 'a metric has very many series',
  'samples-slow': () => 'samples are slow',
  'placement-paused': () => 'placement is paused',
  'versions-differ': () => 'the nodes run different versions',
  'upgrade-not-finished': () => 'an upgrade is not finished',
};

const isCritical = (problem) => problem.severity === 'SEVERITY_CRITICAL';

function title(id, storeIds) {
  const ids = [...new Set(storeIds)].filter((one) => one !== '0');
  return TITLES[id]?.(ids.length > 0 ? named('store', ids) : 'a node', ids.length > 1) ?? id;
}

// The cluster itself uses the directory and polls the client leases.
function usersRequests(cluster) {
  return sum(cluster.overview.collections.map((one) => one.collection_id === META_COLLECTION ? 0 :
      cluster.holdsLeases(one.collection_id) ? one.writes_per_second : requestsOf(one)));
}

// Says how much of the cluster still works.
function service(cluster) {
  const {overview, stores} = cluster;
  const answering = stores.filter((one) => one.reachable);
  if (answering.some((one) => !one.program)) return '';
  const led = sum(answering.map((one) => one.leaders));
  let who = count(answering.length, 'store serves', 'stores serve');
  if (answering.length < stores.length) who = `The other ${who.replace(/^1 /, '')}`;
  const what = led >= overview.ranges ? 'all' : `${led > 0 ? number(led) : 'none'} of the`;
  const requests = Math.round(usersRequests(cluster));
  return `${who} ${what} ${count(overview.ranges, 'range')}` +
      (requests > 0 ? `, with ${count(requests, 'request')} a second.` : '.');
}

function trouble(cluster, problems) {
  const storesOf = (id) => problems.filter((one) => one.id === id).map((one) => one.store_id);
  const has = (id) => storesOf(id).length > 0;
  const silent = [...cluster.silentStoreIds, ...storesOf('store-silent')];
  const first = silent.length > 0 ? 'store-silent' : problems[0].id;
  let headline = title(first, silent.length > 0 ? silent : storesOf(first));
  if (first !== 'range-without-leader' && has('range-without-leader')) {
    headline += `, and ${title('range-without-leader', [])}`;
  }
  const mood = silent.length > 0 || problems.some(isCritical) ? 'bad' : 'warn';
  return [mood, capital(headline), cluster.overview && service(cluster)];
}

// Returns the mood, the headline and its subline. Only fresh answers can say that all is well.
function verdict(cluster, {overview, problems}) {
  if (overview.silent && (problems.silent || !problems.data)) {
    return ['gone', 'This node does not answer',
            'The cluster may be well: open the console of another node. This page keeps trying.'];
  }
  if (overview.stale || (overview.error && !problems.data?.problems.length)) {
    return ['gone', 'The state of the cluster is not known',
            overview.error || 'The node has not answered for a while. This page keeps trying.'];
  }
  if (cluster.overview?.cluster_id === '0' && !problems.data?.problems.some(isCritical)) {
    return ['warn', 'This node has no cluster yet',
            'It waits until a cluster is created, or until its seeds let it join theirs.'];
  }
  const found = problems.stale ? [] : problems.data?.problems ?? [];
  if (found.length > 0 || cluster.silentStoreIds.length > 0) return trouble(cluster, found);
  if (!cluster.overview) return ['wait', 'Asking the node…', ''];
  const serve = `${count(cluster.stores.length, 'store serves', 'stores serve')} ` +
      count(cluster.overview.ranges, 'range');
  if (!problems.data || problems.stale) {
    return ['wait', serve, problems.error ? `Problems cannot be listed: ${problems.error}` :
                                            'Looking for problems…'];
  }
  const requests = Math.round(usersRequests(cluster));
  const use = requests > 0 ? ` with ${count(requests, 'request')} a second` :
                             ', and nobody uses them';
  return ['good', `All is well: ${serve}${use}`, ''];
}

export function storeState(one) {
  if (!one.reachable) return ['bad', 'does not answer'];
  if (one.store.state === 'STORE_STATE_DECOMMISSIONING') return ['warn', 'leaving'];
  if (one.store.state === 'STORE_STATE_DRAINING') return ['warn', 'draining'];
  return one.not_ready ? ['warn', 'not ready'] : ['good', 'up'];
}

function notices(cluster, feeds) {
  const {overview} = feeds;
  const notice = (key, ...children) => html('div.notice', {'data-key': key}, children);
  return [
    overview.stale && notice('stale', html('p', html('b', 'What you see below is old. '),
        `The last answer came ${duration(Date.now() - overview.receivedMs)} ago.`)),
    cluster.overview?.cluster_id === '0' && notice('new',
        html('p', 'If this is a new cluster, start all its nodes and then run this once:'),
        command('rasputin cluster init')),
    cluster.keysHidden && notice('hidden', html('p', html('b', 'Keys and names are hidden, '),
        'because this address has no valid secret. Open the one that ./run.sh or ' +
        'rasputind --dev has printed, in this tab to stay at this place. Or get one with:'),
        command('rasputin console')),
    Object.values(feeds).some((feed) => feed.data && feed.shortened) && notice('shortened',
        'The cluster has more to tell than fits into one answer, so some details are left out.'),
  ];
}

// The node's sentences put commands between backticks.
const withCode = (text) => text.split('`').map((part, at) => at % 2 ? html('code', part) : part);

function problemCard(problem) {
  const mood = isCritical(problem) ? 'bad' : 'warn';
  return html(`div.problem.${mood}`, {'data-key': `${problem.id} ${problem.store_id}`},
      html('div',
          html('p', pill(mood, isCritical(problem) ? 'critical' : 'warning'), ' ',
               html('b', withCode(problem.text))),
          (problem.details ?? []).map((detail) => html('p', detail)),
          html('p', withCode(problem.advice)),
          html('p.quiet.links', html('code', problem.id),
               problem.range_ids.map((id) => rangeLink(id)))),
      problem.command && command(problem.command));
}

export function showSummary(cluster, feeds) {
  const [mood, headline, subline] = verdict(cluster, feeds);
  const founded = cluster.overview?.cluster_id !== '0';
  byId('summary').className = mood;
  byId('parts').className = founded ? '' : 'unfounded';
  document.title = `${headline} · Rasputin`;
  show('headline', headline);
  show('subline', subline);
  show('lights', mood !== 'gone' && cluster.stores.map((one) => {
    const [state, words] = storeState(one);
    return html('li', pill(state, `Store ${one.store.store_id}: ${words}`));
  }));
  show('source', cluster.overview && [founded && `Seen from store ${cluster.overview.store_id} `,
                                      `at ${clock(cluster.overview.now_ms)}`]);
  show('notices', notices(cluster, feeds));
  const problems = feeds.problems.data?.problems ?? [];
  byId('problems-part').hidden = problems.length === 0;
  show('problems', feeds.problems.stale && quiet('This list is old.'), problems.map(problemCard));
}

// Runs the page that lists the ranges of a collection with their stores.

import {boundsOf} from './cluster.js';
import {html, pill, quiet, rangeLink, select, show, table} from './dom.js';
import {isGone} from './feed.js';
import {pageSteps} from './paging.js';
import {here} from './place.js';
import {keysOf} from './range.js';
import {count, list} from './text.js';

const DEFAULT_COLLECTION = '2';
// See kConsoleRangesListed.
const ROUTES_LISTED = 51;

export const listedCollection = () => here().collection ?? DEFAULT_COLLECTION;

function replicas(cluster, range) {
  return range.replicas.map(({store_id: id, role}) => [id, role === 'REPLICA_ROLE_LEARNER' ?
      ' (does not vote)' : cluster.silentStoreIds.includes(id) ? ' (does not answer)' : ''])
      .sort(([a], [b]) => a - b).map((parts) => parts.join(''));
}

// The answer goes on into the next collections. If it may be incomplete, its last range is where
// the next page begins.
function rangesTable(cluster, {data: {routes}, shortened}, id) {
  const own = routes.filter((one) => one.range.collection_id === id && !one.range.vacant);
  const more = own.length > 1 && own.at(-1) === routes.at(-1) &&
      (shortened || routes.length === ROUTES_LISTED);
  const next = more && own.pop().range.range_id;
  const rows = own.map(({range, leader_store_id: leader}) => [
    range.range_id, rangeLink(range.range_id),
    range.dropped ? 'None, because the collection was dropped.' :
                    keysOf(cluster, id, ...boundsOf(range)),
    leader === '0' ? pill('bad', 'none') : `store ${leader}`, list(replicas(cluster, range)),
  ]);
  return [rows.length === 0 ? quiet('The collection has no ranges. It may have been dropped.') :
                              table('Table of ranges', ['Range', 'Keys', 'Leader', 'Stores'], rows),
          pageSteps('from', id, next, count(rows.length, 'range'))];
}

export function showRanges(cluster, feeds) {
  const feed = feeds.ranges;
  if (here().page !== 'ranges') return;
  const id = listedCollection();
  const ids = new Set([...cluster.collections.map((one) => one.id),
                       ...cluster.overview?.collections.map((one) => one.collection_id) ?? [], id]);
  select('ranges-collection', [...ids].map((one) => [one, cluster.nameOf(one)]), id);
  if (isGone(feed, feeds)) {
    return show('ranges', quiet('The range at which this page began no longer exists.'),
                pageSteps('from', id));
  }
  show('ranges', feed.stale && html('p', html('b', 'This list is old. '), feed.error),
       feed.data ? rangesTable(cluster, feed, id) :
                   [quiet(feed.error || 'Asking the node…'), pageSteps('from', id)]);
}

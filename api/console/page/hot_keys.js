// Names the hottest keys of the busy ranges, and says what helps against each.

import {META_COLLECTION, requestsOf} from './cluster.js';
import {byId, html, quiet, rangeLink, show, table} from './dom.js';
import {here} from './place.js';
import {count, keyText, percent, rate} from './text.js';

// A key with fewer requests a second is not worth a line.
const REQUESTS_MIN = 5;
// From this share on, no split can halve the load of the range.
const DOMINANT_SHARE = 0.5;

// `key` is in base64. The console leaves it out without the secret.
export function keyName(key, isCut, withheld) {
  if (withheld) return html('span.quiet', 'a key that you may not read');
  if (key === undefined) return html('span.quiet', 'a hidden key');
  return html('code', isCut ? `${keyText(atob(key).slice(0, 200))}…` : keyText(atob(key)));
}

export const hotKeyName = (one) => [keyName(one.key, one.is_cut, one.withheld),
                                    one.partition !== undefined && `, partition ${one.partition}`];

// See api/text/hot_key_advice.h.
function cure({partition, is_item: isItem, write_share: writeShare}) {
  if (partition !== undefined) return 'Spread its records over more partitions or streams.';
  const isWritten = writeShare > 0.25;
  if (isItem) return isWritten ? 'Spread its writes over more names.' : 'Cache it in the clients.';
  return isWritten ? 'Spread its writes over more keys, and change a counter with adds.' :
                     'Cache it, read it with a staleness, or spread copies over more keys.';
}

export const hotKeyAdvice = (one) =>
  (one.share >= DOMINANT_SHARE ? 'No split and no further machine can help. ' : '') + cure(one);

// Returns the hot keys of users in the collection that the map shows, the busiest first.
function busiest(cluster, loads) {
  const {collection = '0'} = here();
  return (loads?.ranges ?? []).flatMap(({route, load, hot_keys: keys = []}) => keys.map(
      (one, rank) => ({one, rank, range: route.range, requests: one.share * requestsOf(load)})))
      .filter(({range: {collection_id: id}, requests}) => requests >= REQUESTS_MIN &&
          id !== META_COLLECTION && !cluster.holdsLeases(id) && ['0', id].includes(collection))
      .sort((a, b) => b.requests - a.requests);
}

export function showHotKeys(cluster, {loads: feed}) {
  const keys = busiest(cluster, feed.data);
  const [top] = keys;
  show('hottest', top?.one.share >= DOMINANT_SHARE && !feed.stale && [
    html('b', `One ${top.one.is_item ? 'name' : 'key'} is hot. `),
    `${percent(top.one.share)} of the requests to `, rangeLink(top.range.range_id), ', ',
    `${count(top.requests, 'request')} a second, are for `, hotKeyName(top.one), '.']);
  byId('hot-part').hidden = keys.length === 0 && !feed.error;
  show('hot',
       feed.error && quiet(`The hot keys are ${feed.data ? 'old' : 'not known'}: `, feed.error),
       keys.length > 0 && table('Table of hot keys',
           ['Key', 'In', '#Share of its range', '#Requests/s', '#Writes', 'What helps'],
           keys.map(({one, rank, range, requests}) => [
             [range.range_id, rank], hotKeyName(one),
             [`${cluster.nameOf(range.collection_id)}, `, rangeLink(range.range_id)],
             percent(one.share), rate(requests), percent(one.write_share),
             hotKeyAdvice(one)])));
}

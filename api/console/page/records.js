// Pages through a partition of a log, in either direction.
//
// The newest records come first, beginning below the offset `before` of the place. With `from` or
// `time`, the oldest come first, beginning there.

import {html} from './dom.js';
import {read} from './feed.js';
import {step} from './paging.js';
import {count} from './text.js';

// See kDataRowsMax.
const ROWS = 25;
const NEWEST = {before: undefined, from: undefined, time: undefined};

const goesForward = ({from, time}) => from !== undefined || time !== undefined;

// Returns the parameters that readRecords needs for a place.
export function recordsQuestion(place) {
  return goesForward(place) ? {offset: place.from ?? '', time_ms: place.time ?? ''} :
                              {before: place.before ?? ''};
}

// A log can only be read forward, and large records fill a page early. So going backward takes
// several requests.
export async function readRecords(path, signal) {
  let before = new URLSearchParams(path).get('before');
  if (before === null) return read(path, signal);
  if (!/^\d+$/.test(before)) {
    const end = await read(`${path}&at_end=1`, signal);
    if (!end.data) return end;
    before = end.data.end_offset;
  }
  const rows = [];
  for (let offset = Math.max(0, before - ROWS); ;) {
    const answer = await read(`${path}&offset=${offset}`, signal);
    if (!answer.data) return answer;
    rows.push(...answer.data.rows.filter((row) => row.number - before < 0));
    const next = Number(answer.data.next?.offset);
    if (!(next > offset && next < before)) {
      const {end_offset} = answer.data;
      return {...answer, data: {rows: rows.reverse(), before: Number(before), end_offset}};
    }
    offset = next;
  }
}

// Returns the choices for the previous and for the next page. A page that begins later than it was
// asked to has reached the records that are trimmed.
function neighbours(place, {rows, next, before, end_offset: end}) {
  if (goesForward(place)) {
    const first = Number(rows[0]?.number ?? end);
    return [first > 0 && !(first > place.from) && {...NEWEST, from: Math.max(0, first - ROWS)},
            next && {...NEWEST, from: next.offset}];
  }
  return [before < end && {before: before + ROWS < end ? before + ROWS : undefined},
          before > ROWS && rows.length === ROWS && {before: before - ROWS}];
}

// `data` is null after a failure.
export function recordSteps(place, data) {
  const [previous, next] = data ? neighbours(place, data) : [];
  return html('p.steps', {'data-key': 'steps'},
      step('Newest first', NEWEST), step('Oldest first', {...NEWEST, from: 0}),
      step('Previous', previous), step('Next', next),
      html('span.quiet', goesForward(place) ? 'Oldest first' : 'Newest first',
           data && `, ${count(data.rows.length, 'row')}`));
}

// Returns the choices for an offset, a date with or without a time, or a time of today. Returns
// null for another text.
export function jumpTo(text) {
  if (/^\d{1,19}$/.test(text)) return {...NEWEST, from: text};
  const [, day, time] = /^(\d{4}-\d\d-\d\d)?[ T]?(\d\d:\d\d.*)?$/.exec(text) ?? [];
  const atMs = Date.parse(`${day ?? new Date().toLocaleDateString('sv')}T${time ?? '00:00'}`);
  return (day || time) && atMs > 0 ? {...NEWEST, time: atMs} : null;
}

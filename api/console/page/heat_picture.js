// Draws a heat map: keys from top to bottom, time from left to right, and load as colour.
//
// The labels are buttons beside the drawing. Their heights in style.css equal those given here.

import {html, svg} from './dom.js';
import {EVENTS} from './heat.js';
import {count, size} from './text.js';

const ROW_HEIGHT = 24;
const HEADING_HEIGHT = 26;
const AXIS_HEIGHT = 24;
// style.css has so many colours.
const LEVELS = 12;
const CHARACTER_WIDTH = 7;
const LABELS_MAX = 6;
const TICK_SECONDS = [10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21600, 43200, 86400, 172800];

const SHAPES = {
  split: 'm0 -7l7 7l-7 7l-7 -7z',
  merge: 'm-5 -5h10v10h-10z',
  leader: 'm-4 0a4 4 0 1 0 8 0a4 4 0 1 0 -8 0z',
};

const box = (x, y, width, height) => `M${x} ${y}h${width}v${height}h${-width}z`;
const mark = (name, x, y) => svg(`path.mark.${name}`, {d: `M${x} ${y}${SHAPES[name]}`});

export class HeatPicture {
  #heat;
  #width;
  #tops = [];
  #height = 0;
  // The value of the hottest colour. It is never so low that a trickle looks hot.
  #top;

  constructor(heat, width) {
    this.#heat = heat;
    this.#width = width;
    this.#top = Math.max(heat.peak, heat.bytes ? 1 << 20 : 1000);
    heat.rows.forEach((_, index) => {
      if (this.#beginsCollection(index)) this.#height += HEADING_HEIGHT;
      this.#tops.push(this.#height);
      this.#height += ROW_HEIGHT;
    });
  }

  #beginsCollection(index) {
    return this.#heat.rows[index].collection_id !== this.#heat.rows[index - 1]?.collection_id;
  }

  #x(atMs) {
    const share = (atMs - this.#heat.startMs) / this.#heat.spanMs;
    return Math.round(Math.min(1, share) * this.#width);
  }

  #heightOnScale(value) {
    return Math.log(Math.max(1, value)) / Math.log(this.#top);
  }

  // One path holds all cells of a colour. Hatching lies beneath them, so it shows on empty cells.
  #cells() {
    const {rows, columns} = this.#heat;
    const edges = [...columns.map((column) => this.#x(column.start_ms)), this.#width];
    const levels = Array(LEVELS).fill('');
    let empty = '';
    let unknown = '';
    rows.forEach((row, index) => {
      empty += box(0, this.#tops[index], this.#width, ROW_HEIGHT - 1);
      row.means.forEach((value, at) => {
        const cell = box(edges[at], this.#tops[index], edges[at + 1] - edges[at], ROW_HEIGHT - 1);
        if (value > 0) {
          levels[Math.min(LEVELS - 1, Math.floor(LEVELS * this.#heightOnScale(value)))] += cell;
        } else if (this.#heat.isUnknown(row, at)) {
          unknown += cell;
        }
      });
    });
    const partial = columns.map((column, at) => column.unknown_store_ids.length > 0 ?
        box(edges[at], this.#height, edges[at + 1] - edges[at], 3) : '').join('');
    return svg('g', svg('path.empty', {d: empty}), svg('path.unknown', {d: unknown}),
               svg('path.partial', {d: partial}),
               levels.map((d, level) => svg(`path.level${level}`, {d})));
  }

  #axis() {
    const {startMs, spanMs} = this.#heat;
    const stepMs = 1000 * (TICK_SECONDS.find(
        (seconds) => 1000 * seconds / spanMs * this.#width >= 90) ?? 259200);
    const zoneMs = 60000 * new Date(startMs).getTimezoneOffset();
    const y = this.#height;
    const ticks = [];
    for (let atMs = Math.ceil((startMs - zoneMs) / stepMs) * stepMs + zoneMs;
         this.#x(atMs) < this.#width - 104; atMs += stepMs) {
      ticks.push(svg('path.tick', {d: `M${this.#x(atMs) + 0.5} ${y}v16`}),
                 svg('text', {x: this.#x(atMs) + 5, y: y + 16}, this.#heat.time(atMs)));
    }
    return svg('g.axis', ticks,
               svg('text', {x: this.#width, y: y + 16, 'text-anchor': 'end'}, 'now →'));
  }

  // A split or merge is marked on the bound that it made or removed.
  #placeOf(event) {
    const {name} = EVENTS[event.kind];
    return {event, name, x: Math.max(6, Math.min(this.#width - 6, this.#x(event.at_ms))),
            y: this.#tops[event.row] + (name === 'leader' ? ROW_HEIGHT / 2 : 0)};
  }

  // Events of one kind at about one time share a label. Labels that would overlap are left out.
  #events() {
    const places = this.#heat.events.map((event) => this.#placeOf(event)).reverse()
        .sort((a, b) => (a.name === 'leader') - (b.name === 'leader'));
    const groups = [];
    for (const place of places) {
      const near = groups.find(([first]) => first.name === place.name &&
          Math.abs(first.event.at_ms - place.event.at_ms) < this.#heat.columnMs / 2 + 3000);
      if (near) near.push(place);
      else groups.push([place]);
    }
    const labels = [];
    for (const group of groups) {
      const {event, x, y} = group[0];
      const kind = EVENTS[event.kind];
      const text = group.length > 1 ? `${group.length} ${kind.many}` : kind.text(event);
      const width = CHARACTER_WIDTH * text.length + 12;
      const hidesMark = (at) => places.some((other) =>
        Math.abs(other.y - y) < 14 && other.x > at - 4 && other.x < at + width + 4);
      const sides = [x - 10 - width, x + 10];
      const tried = sides.filter((at) => !hidesMark(at));
      if (kind.name !== 'leader') tried.push(...sides);
      const left = tried.find((at) => at >= 0 && at + width <= this.#width &&
          labels.every((other) => Math.abs(other.y - y) >= 20 || other.left >= at + width ||
                                  other.left + other.width <= at));
      if (left !== undefined && labels.length < LABELS_MAX) labels.push({left, y, width, text});
    }
    // Marks that would lie on top of each other are drawn once.
    const drawn = [];
    for (const place of places) {
      if (!drawn.some(({name, x, y}) => name === place.name && y === place.y &&
                                        Math.abs(x - place.x) < 12)) drawn.push(place);
    }
    return svg('g', drawn.map(({name, x, y}) => [
      name === 'split' && svg('path.bound', {d: `M${x} ${y - 0.5}H${this.#width}`}),
    ]), drawn.map(({name, x, y}) => mark(name, x, y)), labels.map(({left, y, width, text}) => [
      svg('rect.label', {x: left, y: y - 9.5, width, height: 19, rx: 5}),
      svg('text.label', {x: left + width / 2, y: y + 4, 'text-anchor': 'middle'}, text),
    ]));
  }

  #labels(selectedId) {
    const {rows, cluster} = this.#heat;
    return html('div.keys', rows.map((row, index) => [
      this.#beginsCollection(index) && html('p', {'data-key': row.collection_id},
          html('b', cluster.nameOf(row.collection_id)), ' ',
          cluster.typeOf(row.collection_id).name),
      html(row.range_id === selectedId ? 'button.selected' : 'button',
           {type: 'button', 'data-row': index, 'data-key': row.range_id},
           html('span', this.#heat.keysOf(row, 14)), ' ', html('small', this.#heat.rangeText(row))),
    ]));
  }

  #latest() {
    const heat = this.#heat;
    return svg('svg.latest', {height: this.#height, 'aria-hidden': true},
        svg('text', {x: '100%', y: 17}, heat.now), heat.rows.map((row, index) => {
          const value = row.cells[heat.latest];
          const unknown = heat.isUnknown(row, heat.latest);
          return svg(2 * value > heat.totals[heat.latest] ? 'text.most' : 'text',
                     {x: '100%', y: this.#tops[index] + 16},
                     value > 0 ? `${heat.figure(value)}/s` : unknown ? '?' : 'idle');
        }));
  }

  #legend() {
    const heat = this.#heat;
    const width = 20 * LEVELS;
    const ticks = [];
    const factor = heat.bytes ? 1024 : this.#top > 20000 ? 100 : 10;
    for (let value = 1; value <= this.#top; value *= factor) {
      ticks.push(svg('text', {x: 12 + width * this.#heightOnScale(value), y: 25},
                     heat.bytes ? size(value) : heat.figure(value)));
    }
    const sample = (shape, text) =>
      html('span', svg('svg', {width: 16, height: 16, 'aria-hidden': true}, shape), text);
    const has = (name) => heat.events.some((one) => EVENTS[one.kind].name === name);
    const shared = heat.rows.some((row) => row.ranges > 1 && row.cells.some(Boolean));
    return html('div.legend',
        html('span', `${heat.unit} a second${shared ? ', for each range' : ''}`,
             svg('svg.scale', {width: width + 40, height: 28, 'aria-hidden': true}, ticks,
                 Array.from({length: LEVELS}, (_, level) =>
                   svg(`path.level${level}`, {d: box(12 + 20 * level, 0, 20, 12)})))),
        sample(svg('path.empty', {d: box(0, 0, 16, 16)}), 'idle'),
        sample(svg('path.unknown', {d: box(0, 0, 16, 16)}), 'not known'),
        heat.columns.some((one) => one.unknown_store_ids.length > 0) &&
            sample(svg('path.partial', {d: box(0, 7, 16, 3)}), 'a store’s record is missing'),
        has('split') && sample(mark('split', 8, 8), 'split'),
        has('merge') && sample(mark('merge', 8, 8), 'merge'),
        has('leader') && sample(mark('leader', 8, 8), 'new leader'),
        heat.eventsOmitted > 0 &&
            html('span', `${count(heat.eventsOmitted, 'older mark')} left out`),
        html('span', 'Click a row for details.'));
  }

  draw(selectedId) {
    const hatching = svg('pattern',
        {id: 'hatching', width: 7, height: 7, patternUnits: 'userSpaceOnUse',
         patternTransform: 'rotate(45)'}, svg('path', {d: box(0, 0, 1.5, 7)}));
    return [
      html('div.map', this.#labels(selectedId),
          svg('svg', {id: 'plot', height: this.#height + AXIS_HEIGHT, role: 'img',
                      'aria-label': 'Heat map of keys and time. The table below has its figures.'},
              svg('defs', hatching), this.#cells(), this.#axis(), this.#events()),
          this.#latest()),
      this.#legend(),
    ];
  }

  // Returns the row at a point of the drawing and what there is to say about the point, or null.
  at(x, y) {
    const heat = this.#heat;
    const row = heat.rows[this.#tops.findIndex((top) => y >= top && y < top + ROW_HEIGHT)];
    const index = Math.floor(x / this.#width * heat.columns.length);
    if (!row || !heat.columns[index]) return null;
    const startMs = Number(heat.columns[index].start_ms);
    const events = heat.events.map((event) => this.#placeOf(event))
        .filter((place) => Math.hypot(place.x - x, place.y - y) < 12).slice(-4);
    return {row, tip: [
      html('p', html('b', heat.cellText(row, index))),
      html('p', `${heat.cluster.nameOf(row.collection_id)}, ${heat.rangeText(row)}: `,
           heat.keysOf(row, 80)),
      html('p', `${heat.time(startMs)} to ${heat.time(startMs + heat.columnMs)}`),
      events.map(({event}) => html('p', html('b', EVENTS[event.kind].text(event)))),
    ]};
  }
}

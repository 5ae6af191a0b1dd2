// This file judges series that have several streams, whose totals never fall.
//
// Prometheus promotes all attributes of a resource, so it has a series for each stream. Each stream
// is old or begins with zero, because Prometheus takes no first total for growth.

package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
)

const streamsInEpochMax = 10

func judgeStreams(v *verdict, number int) {
	d := newDice(v.seed, 6)
	w := &world{collection: newCollection("streams", v.seed, firstLevels()), theirs: newReference()}
	defer w.close()
	defer w.theirs.close()
	w.theirs.promoteAll()
	w.instruments = slices.DeleteFunc(drawInstruments(d), func(in *instrument) bool {
		return !in.isRunningTotal()
	})
	// A stream's first two points must not become one sample.
	w.epochs = slices.DeleteFunc(drawEpochs(d), func(e epoch) bool { return e.interval < finestCell })
	var all []export
	for _, e := range w.epochs {
		life := d.Uint64()
		for range d.between(2, streamsInEpochMax) {
			if !d.oneIn(4) { // Otherwise it has the start, the times and the totals of the one before.
				life = d.Uint64()
			}
			resource := map[string]any{"service.name": "shop", "telemetry.sdk.name": "opentelemetry",
				pick(d, "container.id", "process.pid"): len(all)}
			all = append(all, w.drawProcess(newDice(life, 0), e, resource)...)
		}
	}
	slices.SortStableFunc(all, func(a, b export) int { return cmp.Compare(a.t, b.t) })
	for _, m := range exportsInOrder(all) {
		w.theirs.take(m)
	}
	w.deliverExports(v, d, all)
	for _, in := range w.instruments {
		for _, e := range w.epochs {
			if text := w.compareStreams(in, e, pick(d, w.readers...)); text != "" {
				v.fail(number, "the streams of the %s %s, in cells of %d ms\n  %s", in.kind,
					in.translated, e.cell, text)
				break
			}
		}
	}
}

// drawProcess returns at least two exports.
func (w *world) drawProcess(d dice, e epoch, resource map[string]any) []export {
	t := e.from + d.between(0, min(40*e.interval, (e.to-e.from)/2))
	s := &sender{start: t - e.interval, processes: new(1), resource: resource}
	isOld := d.oneIn(2)
	if isOld {
		s.start = e.from - day
	}
	for _, in := range w.instruments {
		for _, attributes := range in.attributes {
			one := &stream{instrument: in, attributes: attributes, buckets: buckets{}}
			if s.streams = append(s.streams, one); isOld {
				one.grow(d, 1e3)
			}
		}
	}
	for i := range d.between(2, 40) {
		if t < e.to && (i < 2 || !d.oneIn(5)) { // Otherwise the export is lost.
			s.export(t, func() bool { return false })
		}
		t += e.interval + d.between(0, 200)
		for _, one := range s.streams {
			one.grow(d, 1)
		}
	}
	return s.exports
}

// The growth must be equal, and Rasputin must have as many series as streams have run at once.
func (w *world) compareStreams(in *instrument, e epoch, from reader) string {
	hints := storage.SelectHints{Start: e.from - hour, End: min(e.to+lookback, *endMs), Func: "rate",
		Range: lookback}
	theirs := byStoredSeries(must(samples(w.theirs.db, in.totalsSelector(), hints)))
	given, err := samples(sorted{from}, in.totalsSelector(), hints)
	if err != nil {
		return fmt.Sprint("the read fails: ", err)
	}
	ours := byStoredSeries(given)
	if len(theirs) == 0 || len(ours) != len(theirs) {
		return fmt.Sprintf("Prometheus has %d sums, and Rasputin %d", len(theirs), len(ours))
	}
	for _, key := range slices.Sorted(maps.Keys(theirs)) {
		if wanted, found := growthOf(theirs[key]), growthOf(ours[key]); !near(wanted, found) {
			return fmt.Sprintf("%s grows by %v instead of %v", key, found, wanted)
		}
		if wanted := mostAtOnce(theirs[key]); len(ours[key]) != wanted {
			return fmt.Sprintf("%s has %d series instead of %d", key, len(ours[key]), wanted)
		}
	}
	return ""
}

func byStoredSeries(all answer) map[string][]line {
	groups := map[string][]line{}
	for _, one := range all {
		key := labels.NewBuilder(one.labels).Del("rasputin_stream", "container_id", "process_pid",
			"telemetry_sdk_name").Labels().String()
		groups[key] = append(groups[key], one.values())
	}
	return groups
}

func growthOf(lines []line) (growth float64) {
	for _, one := range lines {
		growth += one.points[len(one.points)-1].f - one.points[0].f
	}
	return growth
}

func mostAtOnce(lines []line) (most int) {
	for _, one := range lines {
		t, running := one.points[0].t, 0
		for _, other := range lines {
			if other.points[0].t <= t && t < other.points[len(other.points)-1].t {
				running++
			}
		}
		most = max(most, running)
	}
	return most
}

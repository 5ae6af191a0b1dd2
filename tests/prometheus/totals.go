// This file compares the samples of OTLP's cumulative totals one by one.
//
// It demands more than the allowances of a query can: no point is lost, no growth is invented or
// moved, and no sample lies within a pause.

package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
)

func (w *world) judgeTotals(v *verdict, number int) {
	for _, in := range w.instruments {
		if !in.isRunningTotal() {
			continue
		}
		for _, e := range w.epochs {
			if text := w.compareTotals(in, e); text != "" {
				v.fail(number, "the samples of the %s %s\n  %s", in.kind, in.translated, text)
				break
			}
		}
	}
}

func (in *instrument) isRunningTotal() bool {
	return !in.isDelta && in.kind != "gauge" && in.kind != "updown"
}

func (in *instrument) totalsSelector() string {
	if in.kind == "exponential" { // Both sides give a native histogram for this form.
		return fmt.Sprintf("{%q}", in.translated)
	}
	return fmt.Sprintf(`{__name__=~"%s(_bucket|_count|_sum)?",quantile=""}`, in.translated)
}

func (w *world) compareTotals(in *instrument, e epoch) string {
	selector := in.totalsSelector()
	hints := storage.SelectHints{Start: e.from - lookback, End: e.to + lookback, Func: "rate"}
	theirs := must(samples(w.theirs.db, selector, hints))
	// For the long range Rasputin interpolates no samples, and for the short one it adds many.
	for _, search := range []struct {
		length int64
		find   func(held, given line, e epoch) (int64, string)
	}{{6 * hour, w.findLost}, {minute, w.findInvented}} {
		hints.Range = search.length
		ours, err := samples(w.readers[0], selector, hints)
		if err != nil {
			return fmt.Sprint("the read fails: ", err)
		}
		for _, key := range slices.Sorted(maps.Keys(theirs)) {
			if t, objection := search.find(theirs[key].values(), ours[key].values(), e); objection != "" {
				return fmt.Sprintf("%s at %s: %s (cells of %d ms)\n    Prometheus has%s\n"+
					"    Rasputin has%s", key, clock(t), objection, e.cell, theirs[key].around(t),
					ours[key].around(t))
			}
		}
	}
	return ""
}

// values leaves out the stale markers, and gives a native histogram as its count.
func (l line) values() line {
	all := line{labels: l.labels}
	for _, p := range l.points {
		if p.h != nil && !p.isStale() {
			all.points = append(all.points, point{t: p.t, f: p.h.Count})
		} else if !p.isStale() {
			all.points = append(all.points, p)
		}
	}
	return all
}

// The newest point of each cell, and those around a pause, must be there with their growth.
func (w *world) findLost(held, given line, e epoch) (t int64, objection string) {
	cell := w.cell(held.labels, e)
	var shared *point
	growth := 0.0
	for i, p := range held.points {
		if i > 0 {
			growth += w.growth(held.labels, held.points[i-1], p)
		}
		ours := given.at(p.t)
		if ours == nil {
			isEdge := len(held.within(p.t-pause-finestCell, p.t-1)) == 0 ||
				len(held.within(p.t, p.t+pause+finestCell)) == 0
			if !held.goesOn(p.t, cell) || (isEdge && !held.goesOn(p.t, finestCell)) {
				return p.t, "the point is missing"
			}
			continue
		}
		if shared != nil && !near(ours.f, shared.f+growth) {
			return p.t, fmt.Sprint("the growth should be ", growth)
		}
		shared, growth = ours, 0
	}
	return 0, ""
}

// eventOf returns what the export of this time means for the series. The totals of a host are
// older than their start says, so a new stream of them begins with a baseline.
func (w *world) eventOf(series labels.Labels, t int64) event {
	in := w.instrumentOf(series)
	if w.events[t] == fromZero && !in.isDelta && strings.HasPrefix(in.name, "system.") {
		return baseline
	}
	return w.events[t]
}

// growth returns what a total has grown by.
func (w *world) growth(series labels.Labels, before, p point) float64 {
	switch happened := w.eventOf(series, p.t); {
	case happened == baseline:
		return 0
	case happened == fromZero || happened == fell || p.f < before.f:
		return p.f
	}
	return p.f - before.f
}

func (w *world) findInvented(held, given line, e epoch) (t int64, objection string) {
	for _, p := range given.points {
		before, after := held.within(0, p.t), held.within(p.t-1, e.to+hour)
		if len(before) == 0 || len(after) == 0 || after[0].t-before[len(before)-1].t > pause+finestCell {
			return p.t, "the sample lies in a pause"
		}
	}
	return 0, ""
}

func isBetween(f, low, high float64) bool {
	return (low <= f && f <= high) || near(f, low) || near(f, high)
}

func (w *world) isCumulativeTotal(series labels.Labels) bool {
	return w.isTotal(series) && !w.instrumentOf(series).isDelta
}

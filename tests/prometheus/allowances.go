// This file says how the answers for OTLP may differ, and why. README.md has the same in words.

package main

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
)

// Rasputin takes a longer time without a point for a pause, and interpolates within a shorter one.
const pause = 2 * minute

const finestCell = 10 * second

var partSuffixes = []string{"_bucket", "_count", "_sum"}

// instrumentOf returns nil for target_info, and for a name that Prometheus would not make.
func (w *world) instrumentOf(series labels.Labels) *instrument {
	for _, in := range w.instruments {
		suffix, found := strings.CutPrefix(series.Get(labels.MetricName), in.translated)
		if found && (suffix == "" || slices.Contains(partSuffixes, suffix)) {
			return in
		}
	}
	return nil
}

func (w *world) isTotal(series labels.Labels) bool {
	in := w.instrumentOf(series)
	return in != nil && in.kind != "gauge" && in.kind != "updown" && !series.Has("quantile")
}

// isThinned tells whether a roll-up may have dropped points of the series.
func (in *instrument) isThinned(series labels.Labels, e epoch) bool {
	return e.cell > finestCell && !in.isDelta && !series.Has("quantile") &&
		slices.Contains([]string{"explicit", "exponential", "summary"}, in.kind)
}

// cell returns the time within which points of the series may become one sample.
func (w *world) cell(series labels.Labels, e epoch) int64 {
	if in := w.instrumentOf(series); in != nil && in.kind == "counter" && !in.isDelta {
		return finestCell
	}
	return e.cell
}

// find returns the line with these labels, of which a function may have dropped the name.
func (a answer) find(series labels.Labels) line {
	if series.Has(labels.MetricName) {
		return a[series.String()]
	}
	for _, one := range a {
		if labels.Equal(labels.NewBuilder(one.labels).Del(labels.MetricName).Labels(), series) {
			return one
		}
	}
	return line{}
}

// A comparison is a difference in a leaf, with the samples that Prometheus holds for its series.
type comparison struct {
	difference
	w    *world
	l    leaf
	q    exportedQuery
	held line
}

func (c comparison) cell() int64 { return c.w.cell(c.held.labels, c.q.epoch) }

func (c comparison) isCoarse() bool { return c.cell() > c.q.epoch.interval }

// Rasputin may move a value by so much time.
func (c comparison) slack() int64 { return c.cell() + pause }

func (c comparison) widened() []point {
	return c.held.within(c.t-c.l.window()-c.slack(), c.t+c.slack())
}

func (c comparison) narrowed() []point {
	return c.held.within(c.t-c.l.window()+c.slack(), c.t-c.slack())
}

// explain returns the reason of the difference, or else an objection.
func (c comparison) explain() (reason, objection string) {
	if reason = c.otherName(); reason != "" {
		return reason, ""
	}
	if len(c.held.points) == 0 {
		return "", "Prometheus has no such series"
	}
	isTotal := c.w.isTotal(c.held.labels)
	switch {
	case !c.isCoarse() && c.isSparseInfo():
		return "target info", ""
	case c.ours != nil && c.sharesMax() > 1:
		reason = "shares"
	case c.isCoarse():
		reason = "cells"
	case isTotal && c.w.instrumentOf(c.held.labels).isDelta:
		reason = "deltas"
	case isTotal && c.l.function != "" && c.isInterpolated():
		reason = "interpolation"
	case isTotal && c.theirs != nil && c.ours != nil && c.hasRestart():
		reason = "restarts"
	default:
		return "", "the answers should be equal"
	}
	if c.ours == nil {
		if reason != "cells" || c.isSteady() {
			return "", "the point is missing"
		}
		return reason, ""
	}
	if c.theirs == nil && !c.mayBePresent() {
		return "", "no sample is near"
	}
	low, high := math.Inf(-1), math.Inf(1)
	if c.l.function == "rate" || c.l.function == "increase" {
		low, high = c.growthBounds()
	} else if reason == "shares" {
		low, high = c.shareBounds()
	} else if !isTotal {
		low, high = c.levelBounds()
	}
	if !isBetween(c.ours.f, low, high) {
		return "", fmt.Sprintf("the value should be between %v and %v (%s)", low, high, reason)
	}
	return reason, ""
}

// otherName explains a series that only one side has, if a query selects all names.
func (c comparison) otherName() string {
	if c.l.name != "" || (c.theirs != nil && c.ours != nil) {
		return ""
	}
	name := c.series.Get(labels.MetricName)
	for _, in := range c.w.instruments {
		switch {
		case in.kind == "exponential" && c.w.instrumentOf(c.series) == in:
			return "exponential"
		case in.kind == "summary" && c.theirs == nil && (name == in.translated+"_bucket" ||
			name == translate(in.name+".quantile", in.unit, "gauge")):
			return "released names"
		}
	}
	return ""
}

// Of the exports in one request, target_info shows the first in each minute and the last. So each
// sample of Prometheus has one in Rasputin within the minute before.
func (c comparison) isSparseInfo() bool {
	if c.held.labels.Get(labels.MetricName) != "target_info" || c.theirs == nil {
		return false
	}
	certain := c.held.within(c.t-c.l.window()+minute, c.t)
	if c.ours == nil {
		return len(certain) == 0 || (c.l.function == "delta" && c.l.length < 3*minute)
	}
	return (c.l.function == "count_over_time" || c.l.function == "sum_over_time") &&
		float64(len(certain)/int(minute/c.q.epoch.interval+1)) <= c.ours.f && c.ours.f < c.theirs.f
}

func (c comparison) isInterpolated() bool {
	points := slices.DeleteFunc(slices.Clone(c.widened()), func(p point) bool { return p.isStale() })
	for i := 1; i < len(points); i++ {
		if gap := points[i].t - points[i-1].t; gap > c.l.length/2 && gap <= pause+c.cell() {
			return true
		}
	}
	return false
}

// A total differs from that of Prometheus from a restart in any cell that the query reads.
func (c comparison) hasRestart() bool {
	cellOf := func(t int64) int64 { return t - t%c.q.epoch.cell }
	points := c.held.within(cellOf(cellOf(c.q.span.from-c.l.window())-pause), c.t)
	return slices.ContainsFunc(points, func(p point) bool {
		// The first point of a series is no restart, but PromQL extrapolates a native histogram to it
		// in another way than a float.
		return c.w.events[p.t] != 0 && (p.t != c.held.points[0].t || c.l.part != "")
	})
}

// isSteady tells whether the sender has exported regularly in and around the window.
func (c comparison) isSteady() bool {
	previous, gapMax := c.t-c.l.window()-c.slack(), c.q.epoch.interval*3/2
	for _, p := range c.widened() {
		if p.isStale() || p.t-previous > gapMax {
			return false
		}
		previous = p.t
	}
	return c.t+c.slack()-previous <= gapMax
}

func (c comparison) mayBePresent() bool {
	margin := c.slack()
	if in := c.w.instrumentOf(c.held.labels); in != nil && in.isDelta {
		margin += max(lookback, c.l.window())
	}
	return slices.ContainsFunc(c.held.within(c.t-c.l.window()-margin, c.t+margin),
		func(p point) bool { return !p.isStale() })
}

func extremes(points []point) (least, greatest float64) {
	least, greatest = math.Inf(1), math.Inf(-1)
	for _, p := range points {
		if !p.isStale() {
			least, greatest = min(least, p.f), max(greatest, p.f)
		}
	}
	return least, greatest
}

// A gauge stays within the values around the window, and loses no peak inside it. Its line may
// come from the last value of the cell before.
func (c comparison) levelBounds() (low, high float64) {
	low, high = extremes(c.held.within(c.t-c.l.window()-c.slack()-c.cell(), c.t+c.slack()))
	least, greatest := extremes(c.narrowed())
	switch c.l.function {
	case "max_over_time":
		low = max(low, greatest)
	case "min_over_time":
		high = min(high, least)
	}
	return low, high
}

// aroundShares returns the points whose processes may still count in the window.
func (c comparison) aroundShares() []point {
	return c.held.within(c.t-c.l.window()-c.slack()-c.cell()-pause, c.t+c.slack())
}

// sharesMax returns how many processes may add to a sum that can fall. After a restart, Rasputin
// cannot tell at once whether the earlier process has gone, or is another worker.
func (c comparison) sharesMax() float64 {
	shares := 1.0
	if in := c.w.instrumentOf(c.held.labels); in != nil && in.kind == "updown" && has("workers") {
		for i, p := range c.aroundShares() {
			if i > 0 && c.w.events[p.t] != 0 {
				shares++
			}
		}
	}
	return shares
}

func (c comparison) shareBounds() (low, high float64) {
	if slices.Contains([]string{"count_over_time", "sum_over_time", "delta"}, c.l.function) {
		return math.Inf(-1), math.Inf(1)
	}
	least, greatest := extremes(c.aroundShares())
	return min(least, least*c.sharesMax()), max(greatest, greatest*c.sharesMax())
}

func (c comparison) total(p point) float64 {
	if c.l.part == "_count" {
		return p.h.Count
	}
	return p.f
}

// An increase is at least the growth inside the window, and at most that around it, extrapolated.
func (c comparison) growthBounds() (low, high float64) {
	from, slack := c.t-c.l.length, c.slack()
	// The first cell of the finest level gives one sample, so its growth is no increase.
	counts, cell := int64(0), c.cell()
	if cell < minute {
		counts = (c.held.points[0].t/cell + 1) * cell
	}
	var before *point
	cells := map[int64]bool{}
	for _, p := range c.held.within(0, c.t+slack) {
		if p.isStale() {
			continue
		}
		growth, happened := 0.0, c.w.eventOf(c.held.labels, p.t)
		if before != nil {
			if growth = c.total(p) - c.total(*before); growth < 0 {
				growth = c.total(p)
			}
			if before.t > from+slack && p.t <= c.t-slack && happened != baseline && p.t >= counts {
				low += growth
			}
		}
		if happened == fromZero || happened == fell {
			growth = c.total(p)
		}
		// The growth during a pause counts only in a window that has both of its ends.
		isCut := before != nil && p.t-before.t > pause+finestCell && (before.t <= from || p.t > c.t)
		if p.t > from-slack && !(isCut && c.w.isCumulativeTotal(c.held.labels)) {
			high += growth
		}
		if p.t > from && p.t <= c.t {
			cells[p.t/cell] = true
		}
		before = &p
	}
	// At each end, PromQL extrapolates by up to 1.1 times the mean distance of the samples.
	high *= 1 + 2.2/float64(max(1, len(cells)-2))
	if c.l.function == "rate" {
		seconds := float64(c.l.length) / float64(second)
		return low / seconds, high / seconds
	}
	return low, high
}

// quantileAllowance returns what explains a quantile of an exponential histogram. Prometheus has
// its buckets, and Rasputin gives bounds that are 19% apart. PromQL extrapolates each of those alone.
func (w *world) quantileAllowance(q exportedQuery) func(difference) string {
	if q.rank == 0 {
		return func(difference) string { return "" }
	}
	l := q.leaves[0]
	series := labels.FromStrings(labels.MetricName, l.name)
	in := w.instrumentOf(series)
	factor := math.Exp2(0.25 + math.Ldexp(1, 1-int(in.scale)))
	between := func(lowRank, highRank float64, slack int64) func(difference) bool {
		at := func(rank float64) answer {
			expression := fmt.Sprintf("histogram_quantile(%v, %s(%s[%dms] offset -%dms))", rank,
				l.function, l.selector(""), l.length+2*slack, slack)
			return must(ask(w.theirs.db, expression, q.span))
		}
		lower, higher := at(lowRank), at(highRank)
		return func(d difference) bool {
			low, high := lower[d.series.String()].at(d.t), higher[d.series.String()].at(d.t)
			return d.ours != nil && low != nil && high != nil &&
				low.f/factor-roundingError <= d.ours.f && d.ours.f <= high.f*factor
		}
	}
	isNear, isAround := between(q.rank-0.1, q.rank+0.1, 0), between(0, 1, q.epoch.cell)
	return func(d difference) string {
		switch {
		case isNear(d):
			return "exponential"
		case in.isThinned(series, q.epoch) && isAround(d):
			return "cells"
		}
		return ""
	}
}

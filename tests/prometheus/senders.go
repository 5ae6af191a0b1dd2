// This file draws the lives of OTLP's senders: their exports, losses, pauses and restarts.

package main

import (
	"fmt"
	"maps"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// An epoch is a time with its own senders, all of whose data are in one level.
type epoch struct {
	from, to int64
	interval int64 // Senders export so often.
	cell     int64 // This is the interval of the level.
	lengths  []int64
}

func (e epoch) isCoarse() bool { return e.cell > e.interval }

func drawEpochs(d dice) []epoch {
	short := []int64{minute, 150 * second, 5 * minute, 5 * minute, 10 * minute, 30 * minute}
	long := []int64{5 * minute, 30 * minute, 3 * hour, 6 * hour}
	epochs := []epoch{
		{*endMs - 290*minute, *endMs - 260*minute, pick(d, 15*second, 30*second), 10 * second, short},
		{*endMs - 80*minute, *endMs - minute, pick(d, 15*second, minute), 10 * second, short}}
	if !has("cells") {
		return epochs
	}
	return append(epochs,
		epoch{*endMs - 170*minute, *endMs - 160*minute, 3 * second, 10 * second, short},
		epoch{*endMs - 2*day - 4*hour, *endMs - 2*day, minute, 5 * minute, long},
		epoch{*endMs - 20*day - 12*hour, *endMs - 20*day, minute, hour, long})
}

// An event is what the first export after a start or restart says about the totals before it.
type event int

const (
	fromZero event = iota + 1 // New streams begin, whose first totals count in full.
	baseline                  // New streams begin, whose first totals add nothing.
	fell                      // The same streams go on from zero. They have no start time.
	resumed                   // The same streams go on.
)

// The first total of a new process counts in full if its start is at most so old.
const youngStart = 5 * minute

// What a sender gives as the start of its totals.
const (
	ownStart  = iota // An SDK counts from its own start.
	bootStart        // A Collector reads the counters of its host, which count from the boot.
	zeroStart        // It gives 0.
	sameStart        // It gives the time of its first point, which says that it does not know.
)

type export struct {
	t         int64
	resource  pmetric.ResourceMetrics
	processes *int  // So many have its labels, one after another or at once.
	falls     *bool // Its sender's totals fall at some time without a new start time.
}

type sender struct {
	d         dice
	mode      int
	resource  map[string]any
	streams   []*stream
	start     int64
	previous  int64 // This is the time of the export before.
	restarts  int
	processes *int
	falls     bool
	exports   []export
}

func nanoseconds(ms int64) pcommon.Timestamp {
	return pcommon.Timestamp(ms*1e6 + ms%977*1000) // Real clocks are finer than milliseconds.
}

func newSender(d dice, number int, instruments []*instrument) *sender {
	s := &sender{d: d, processes: new(1), resource: map[string]any{
		"service.name": pick(d, "cart", "pay"), "service.instance.id": fmt.Sprint("id-", number)}}
	if has("collectors") {
		s.mode = pick(d, ownStart, ownStart, bootStart, zeroStart, sameStart)
	}
	if s.mode == ownStart {
		s.resource["telemetry.sdk.name"] = "opentelemetry"
	}
	for _, more := range []map[string]any{{"service.namespace": "shop"}, {"service.version": "1.0"},
		{"host.name": "h1", "os.type": "linux"}, {"k8s.pod.name": "pod-a", "k8s.pod.uid": "77"},
		{"deployment.environment.name": "test"}, {"process.pid": 100 + number}} {
		if d.oneIn(2) {
			maps.Copy(s.resource, more)
		}
	}
	for _, in := range instruments {
		for _, attributes := range in.attributes {
			if (s.mode == ownStart || !in.isDelta) && !d.oneIn(4) {
				s.streams = append(s.streams, &stream{instrument: in, attributes: attributes})
			}
		}
	}
	return s
}

// begin starts the sender, whose first export is at `t`.
func (s *sender) begin(t, interval int64) event {
	s.start, s.previous = t-interval, t-interval
	for _, one := range s.streams {
		one.reset()
		if s.mode == zeroStart || s.mode == sameStart {
			one.grow(s.d, 1e6)
		}
	}
	switch s.mode {
	case zeroStart:
		s.start = 0
	case sameStart:
		s.start = t
	default:
		return fromZero
	}
	return baseline
}

// restart lets the sender come back with or without a change of its resource.
func (s *sender) restart(t, interval int64) event {
	s.restarts++
	changes := []string{"", "service.version", "process.pid", "service.instance.id"}
	if s.mode != ownStart {
		changes = changes[:3]
	}
	change := pick(s.d, changes...)
	if change != "" {
		s.resource[change] = fmt.Sprint(s.resource["service.instance.id"], ".", s.restarts)
	}
	if change == "" || change == "process.pid" {
		*s.processes++
	} else {
		s.processes = new(1)
	}
	switch {
	case s.mode == ownStart:
		return s.begin(t, interval-1)
	case s.mode == zeroStart && change == "": // What it reads has begun anew.
		s.falls = true
		for _, one := range s.streams {
			one.reset()
		}
		return fell
	case s.mode == sameStart:
		s.start = t
	case s.mode == bootStart && change == "":
		return resumed
	case s.mode == bootStart && t-s.start <= youngStart:
		return fromZero
	}
	return baseline
}

func (s *sender) export(t int64, isStale func() bool) {
	resource := pmetric.NewResourceMetrics()
	setAttributes(resource.Resource().Attributes(), s.resource)
	scope := resource.ScopeMetrics().AppendEmpty()
	scope.Scope().SetName("judge")
	var metric pmetric.Metric
	for i, one := range s.streams {
		if i == 0 || one.instrument != s.streams[i-1].instrument {
			metric = one.addTo(scope.Metrics())
		}
		if one.isDelta {
			one.addPoint(metric, nanoseconds(s.previous), nanoseconds(t), false)
			one.reset()
		} else {
			one.addPoint(metric, nanoseconds(s.start), nanoseconds(t), isStale())
		}
	}
	s.previous = t
	s.exports = append(s.exports, export{t, resource, s.processes, &s.falls})
}

// live makes all exports of the sender. Their times end in `digit`, so that each names its sender.
func (s *sender) live(e epoch, digit int64, events map[int64]event) {
	d, count := s.d, int((e.to-e.from)/e.interval)
	from := e.from + pick(d, 0, d.between(0, (e.to-e.from)/3)) + d.between(0, e.interval)
	to := e.to - pick(d, 0, d.between(0, (e.to-e.from)/3))
	hasEnded := false
	for due := from; due < to; due += e.interval {
		t := (due+d.between(0, 200))/10*10 + digit
		if due == from {
			events[t] = s.begin(t, e.interval)
		} else if hasEnded {
			events[t] = s.restart(t, e.interval)
		}
		for _, one := range s.streams {
			one.grow(d, 1)
		}
		// A sender exports at least twice before it ends.
		hasEnded = events[t] == 0 && (d.oneIn(count/2) || due+e.interval >= to)
		switch {
		case events[t] != 0:
			s.export(t, func() bool { return false })
		case hasEnded && has("stale") && d.oneIn(2):
			s.export(t, func() bool { return true })
		case !d.oneIn(count / 2): // Otherwise the export is lost.
			s.export(t, func() bool { return d.oneIn(count*2) && has("stale") })
		}
		if d.oneIn(count) || (hasEnded && d.oneIn(3)) {
			length := d.between(1, 12) * minute
			if d.oneIn(2) {
				length = max(length, d.between(0, (e.to-e.from)/3)/minute*minute)
			}
			due += length
			for _, one := range s.streams {
				if has("pauses") && !hasEnded && !one.isDelta {
					one.grow(d, uint64(length/e.interval))
				}
			}
		}
	}
}

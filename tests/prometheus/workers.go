// This file judges the sums over processes that have the same labels.
//
// Prometheus would mix their samples in one series. So it gets each with an instance of its own.

package main

import (
	"cmp"
	"math"
	"slices"
)

func judgeWorkers(v *verdict, number int) {
	c, theirs := newCollection("workers", v.seed, defaultLevels), newReference()
	defer c.close()
	defer theirs.close()
	d := newDice(v.seed, 3)
	interval, from := pick(d, 15*second, minute), *endMs-40*minute
	var same, apart []export
	processes := int(d.between(2, 5))
	for worker := range int64(processes) {
		start := from + d.between(0, interval)
		s := &sender{start: start, processes: &processes, resource: map[string]any{
			"service.name": "unknown_service:node", "host.name": "h1",
			"telemetry.sdk.name": "opentelemetry", "process.pid": 100 + worker}}
		s.streams = []*stream{
			{instrument: &instrument{name: "connections", kind: "updown"}, level: float64(10 + 10*worker)},
			{instrument: &instrument{name: "requests", kind: "counter"}}}
		for t := start + interval; t < *endMs; t += interval {
			s.streams[1].sum += float64(1 + worker)
			s.export(t, func() bool { return false })
			s.export(t, func() bool { return false })
			ours, named := s.exports[0], s.exports[1]
			named.resource.Resource().Attributes().PutInt("service.instance.id", worker)
			same, apart, s.exports = append(same, ours), append(apart, named), nil
		}
	}
	if *control {
		same = slices.Clone(apart)
	}
	for _, exports := range [][]export{same, apart} {
		slices.SortStableFunc(exports, func(a, b export) int { return cmp.Compare(a.t, b.t) })
	}
	for _, m := range exportsInOrder(apart) {
		theirs.take(m)
	}
	c.deliver(v, d, drawExports(d, c.sendOrdered(v, same)))
	if !*control {
		judgeLateShare(v, number, c, same[len(same)/2])
	}
	// A window of Rasputin may hold one export of each worker more or less.
	steps := span{from + 15*minute, *endMs - 2*minute, 37 * second}
	for expression, share := range map[string]float64{"sum(connections)": 0,
		"sum(rate(requests_total[10m]))": float64(interval) / float64(10*minute)} {
		ours, err := ask(pick(d, c.readers...), expression, steps)
		found := differences(must(ask(theirs.db, expression, steps)), ours,
			func(a, b *point) bool { return math.Abs(a.f-b.f) <= share*a.f })
		if len(found) > 0 {
			v.fail(number, "%s of workers with the same labels (error: %v)\n  %v", expression, err,
				found[0])
		}
	}
}

// The sums of that time are stored already, so a late share must be refused, and leave them alone.
func judgeLateShare(v *verdict, number int, c *collection, e export) {
	late := e.only(isUpDown)
	point := late.metrics().At(0).Sum().DataPoints().At(0)
	point.SetTimestamp(nanoseconds(e.t + 5*second))
	point.SetDoubleValue(1000)
	m := encodeExport([]export{late}, false)
	if r := c.send(0, m); isFullSuccess(m, r) {
		v.fail(number, "a late point of an UpDownCounter of several workers gets a success")
	}
}

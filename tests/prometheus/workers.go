// This file judges the sums over processes that have the same labels.
//
// Prometheus would mix their samples in one series. So it promotes all attributes of a resource.

package main

import (
	"cmp"
	"slices"
)

func judgeWorkers(v *verdict, number int) {
	c, theirs := newCollection("workers", v.seed, defaultLevels), newReference()
	defer c.close()
	defer theirs.close()
	if theirs.promoteAll(); *control {
		c.stand.promoteAll()
	}
	d := newDice(v.seed, 3)
	interval, from := pick(d, 15*second, minute), *endMs-40*minute
	var all []export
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
		}
		all = append(all, s.exports...)
	}
	slices.SortStableFunc(all, func(a, b export) int { return cmp.Compare(a.t, b.t) })
	for _, m := range exportsInOrder(all) {
		theirs.take(m)
	}
	c.deliver(v, d, drawExports(d, c.sendOrdered(v, all)))
	if !*control {
		judgeLateShare(v, number, c, all[len(all)/2])
	}
	steps := span{from + 15*minute, *endMs - 2*minute, 37 * second}
	for _, expression := range []string{"sum(connections)", "sum(rate(requests_total[2m]))",
		"sum(rate(requests_total[10m]))"} {
		ours, err := ask(pick(d, c.readers...), expression, steps)
		found := differences(must(ask(theirs.db, expression, steps)), ours, alike)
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

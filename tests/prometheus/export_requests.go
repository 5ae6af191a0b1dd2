// This file makes the requests of OTLP from the exports: in order, or torn apart and disordered.

package main

import (
	"iter"
	"slices"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
)

func encodeExport(exports []export, asJSON bool) message {
	request := pmetricotlp.NewExportRequest()
	for _, one := range exports {
		one.resource.CopyTo(request.Metrics().ResourceMetrics().AppendEmpty())
	}
	encode, format := request.MarshalProto, "application/x-protobuf"
	if asJSON {
		encode, format = request.MarshalJSON, "application/json"
	}
	return message{path: otlpPath, headers: map[string]string{"Content-Type": format},
		body: must(encode())}
}

func isFullSuccess(m message, r receipt) bool {
	response := pmetricotlp.NewExportResponse()
	decode := response.UnmarshalProto
	if m.headers["Content-Type"] == "application/json" {
		decode = response.UnmarshalJSON
	}
	return r.code == 200 && (len(r.body) == 0 || decode(r.body) == nil) &&
		response.PartialSuccess().RejectedDataPoints() == 0
}

func exportsInOrder(all []export) (messages []message) {
	for batch := range slices.Chunk(all, 50) {
		messages = append(messages, encodeExport(batch, false))
	}
	return messages
}

// only returns a copy with the chosen metrics.
func (e export) only(isChosen func(pmetric.Metric) bool) export {
	part := export{e.t, pmetric.NewResourceMetrics(), e.processes, e.falls}
	e.resource.CopyTo(part.resource)
	part.metrics().RemoveIf(func(m pmetric.Metric) bool { return !isChosen(m) })
	return part
}

func (e export) metrics() pmetric.MetricSlice { return e.resource.ScopeMetrics().At(0).Metrics() }

func (e export) isEmpty() bool { return e.metrics().Len() == 0 }

// Only such a point is known for a repeat in a request with other bytes. An UpDownCounter is a
// gauge, and so are the quantiles of a summary.
func isRunningTotal(m pmetric.Metric) bool {
	const cumulative = pmetric.AggregationTemporalityCumulative
	switch m.Type() {
	case pmetric.MetricTypeSum:
		return m.Sum().AggregationTemporality() == cumulative && m.Sum().IsMonotonic()
	case pmetric.MetricTypeHistogram:
		return m.Histogram().AggregationTemporality() == cumulative
	case pmetric.MetricTypeExponentialHistogram:
		return m.ExponentialHistogram().AggregationTemporality() == cumulative
	}
	return false
}

// halves divides the metrics of an export at random.
func (e export) halves(d dice) []export {
	isFirst := map[string]bool{}
	for _, m := range e.metrics().All() {
		isFirst[m.Name()] = d.oneIn(2)
	}
	return []export{e.only(func(m pmetric.Metric) bool { return isFirst[m.Name()] }),
		e.only(func(m pmetric.Metric) bool { return !isFirst[m.Name()] })}
}

// twin returns what a second sender of the same series says when it loses its source at that time.
func (e export) twin() export {
	twin := e.only(func(m pmetric.Metric) bool {
		return m.Type() == pmetric.MetricTypeGauge || isUpDown(m) || isRunningTotal(m)
	})
	for _, m := range twin.metrics().All() {
		switch m.Type() {
		case pmetric.MetricTypeGauge:
			markStale(m.Gauge().DataPoints().All())
		case pmetric.MetricTypeSum:
			markStale(m.Sum().DataPoints().All())
		case pmetric.MetricTypeHistogram:
			markStale(m.Histogram().DataPoints().All())
		case pmetric.MetricTypeExponentialHistogram:
			markStale(m.ExponentialHistogram().DataPoints().All())
		}
	}
	return twin
}

func withTwins(d dice, exports []export) (all []export) {
	for _, e := range exports {
		all = append(all, e)
		if d.oneIn(60) && has("twins") && has("stale") && !e.twin().isEmpty() {
			all = append(all, e.twin())
		}
	}
	return all
}

func markStale[P dataPoint](points iter.Seq2[int, P]) {
	for _, p := range points {
		p.SetFlags(pmetric.DefaultDataPointFlags.WithNoRecordedValue(true))
	}
}

func isUpDown(m pmetric.Metric) bool {
	return m.Type() == pmetric.MetricTypeSum && !m.Sum().IsMonotonic()
}

// sendOrdered sends the points of which Rasputin may refuse a late one, and returns the rest. These
// are UpDownCounters that several processes add to, and the exports of a sender whose totals fall.
func (c *collection) sendOrdered(v *verdict, exports []export) (rest []export) {
	var ordered []export
	for _, e := range exports {
		if *e.falls && !*control {
			ordered = append(ordered, e)
			continue
		}
		if *e.processes > 1 && !*control {
			ordered = append(ordered, e.only(isUpDown))
			e = e.only(func(m pmetric.Metric) bool { return !isUpDown(m) })
		}
		rest = append(rest, e)
	}
	c.sendInOrder(v, exportsInOrder(slices.DeleteFunc(ordered, export.isEmpty)))
	return rest
}

// drawExports returns the requests for Rasputin. The exports must ascend by time.
func drawExports(d dice, exports []export) (messages []message) {
	if *control { // Prometheus converts deltas only in their order.
		return exportsInOrder(exports)
	}
	var parts []export
	for _, e := range exports {
		if d.oneIn(4) && has("shuffles") {
			parts = append(parts, e.halves(d)...)
		} else {
			parts = append(parts, e)
		}
	}
	totalsOf := func(e export) export { return e.only(isRunningTotal) }
	parts = withRepeats(d, disordered(d, parts), totalsOf)
	parts = slices.DeleteFunc(parts, export.isEmpty)
	for _, batch := range cut(d, parts, 1, 3, 50) {
		messages = append(messages, encodeExport(batch, d.oneIn(5)))
	}
	return messages
}

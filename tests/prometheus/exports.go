// This file sends the exports of OTLP, and judges the answers by the rules of allowances.go.

package main

import (
	"cmp"
	"fmt"
	"slices"
)

const sendersInEpoch = 3

// A world is what was drawn for OTLP from one seed.
type world struct {
	*collection
	theirs      *reference
	instruments []*instrument
	epochs      []epoch
	events      map[int64]event  // The key is the time of the export.
	held        map[int64]answer // This has the samples of Prometheus, by the beginning of their epoch.
}

func judgeExports(v *verdict) {
	d := newDice(v.seed, 2)
	w := &world{newCollection("exported", v.seed, firstLevels()), newReference(),
		drawInstruments(d), drawEpochs(d), map[int64]event{}, map[int64]answer{}}
	defer w.close()
	defer w.theirs.close()
	var all []export
	for i, e := range w.epochs {
		for digit := range sendersInEpoch {
			s := newSender(d, i*sendersInEpoch+digit, w.instruments)
			s.live(e, int64(digit), w.events)
			all = append(all, s.exports...)
		}
	}
	slices.SortFunc(all, func(a, b export) int { return cmp.Compare(a.t, b.t) })
	for _, m := range exportsInOrder(all) {
		w.theirs.take(m)
	}
	all = withTwins(newDice(v.seed, 5), all)
	w.deliverExports(v, newDice(v.seed, 4), all)
	// The numbers continue those of the remote writes.
	number := *queries/2 + 2
	if !*control && v.takes(number) {
		ordered := newCollection("ordered", v.seed, defaultLevels)
		ordered.sendInOrder(v, exportsInOrder(all))
		w.judgeOrder(v, number, ordered)
		w.judgeTotals(v, number)
	}
	for number++; number < *queries; number++ {
		q, from := w.drawQuery(d), pick(d, w.readers...)
		if v.takes(number) {
			w.judge(v, number, q, from)
		}
	}
	if has("workers") && v.takes(number) {
		judgeWorkers(v, number)
		if !*control {
			judgeStreams(v, number)
		}
	}
}

// A third of the requests arrives before any roll-up, and the others during and after one.
func (w *world) deliverExports(v *verdict, d dice, all []export) {
	for _, in := range w.instruments {
		w.addSplitKey(in.name)
	}
	messages := drawExports(d, w.sendOrdered(v, all))
	levels := []string{unrolledLevels, "10s:6h:1,5m:0:2,1h:0:4", defaultLevels}
	for i, one := range levels {
		w.update("--levels=" + one)
		w.deliver(v, d, messages[len(messages)*i/len(levels):len(messages)*(i+1)/len(levels)])
	}
	awaitRollUps() // The leaves of a query must be read from the same cells as the query.
}

// The engine computes an answer from those of the query's leaves. So if the answers differ, the
// leaves must differ too, and only as the allowances permit.
func (w *world) judge(v *verdict, number int, q exportedQuery, from reader) {
	theirs, theirError := ask(w.theirs.db, q.theirs, q.span)
	ours, ourError := ask(from, q.ours, q.span)
	v.sees(theirs)
	found := differences(theirs, ours, alike)
	if sameFailure(theirError, ourError) || (theirError == nil && ourError == nil && found == nil) {
		return
	}
	title := fmt.Sprintf("%s %v, as %v", q.ours, q.span, from.response)
	reasons := map[int64]string{}
	for _, l := range q.leaves {
		if text := w.judgeLeaf(l, q, from, reasons); text != "" {
			v.fail(number, "%s\n  %s", title, text)
			return
		}
	}
	reason := ""
	if theirError != nil || ourError != nil {
		for _, one := range reasons {
			reason = max(reason, one)
		}
		if reason == "" {
			v.fail(number, "%s\n  Prometheus: %v\n  Rasputin:   %v", title, theirError, ourError)
			return
		}
		found = nil
	}
	explainQuantile := w.quantileAllowance(q)
	for _, d := range found {
		if reason = reasons[d.t]; reason == "" {
			reason = explainQuantile(d)
		}
		if reason == "" {
			v.fail(number, "%s\n  its leaves agree, but not %v", title, d)
			return
		}
	}
	v.known[reason]++
}

// judgeLeaf notes the reason of each step that differs, or describes a difference that has none.
func (w *world) judgeLeaf(l leaf, q exportedQuery, from reader, reasons map[int64]string) string {
	ours, err := ask(from, l.ours(), q.span)
	if err != nil {
		return fmt.Sprintf("%s fails: %v", l.ours(), err)
	}
	held := must(samples(w.theirs.db, l.selector(""), l.hints(q, 2*q.epoch.cell+hour)))
	for _, d := range differences(must(ask(w.theirs.db, l.theirs(), q.span)), ours, alike) {
		c := comparison{d, w, l, q, held.find(d.series)}
		reason, objection := c.explain()
		if objection == "" {
			reasons[d.t] = reason
			continue
		}
		given, _ := samples(from, l.selector(l.part), l.hints(q, 0)) // Its failure shows as no samples.
		return fmt.Sprintf("%s gives %v\n    %s (exports every %d ms, cells of %d ms)\n"+
			"    Prometheus has%s\n    Rasputin has%s", l.ours(), d, objection, q.epoch.interval,
			q.epoch.cell, c.held.around(d.t), given.find(d.series).around(d.t))
	}
	return ""
}

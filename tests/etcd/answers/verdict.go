// This file counts and prints what a judge has found.

package main

import (
	"fmt"
	"maps"
	"slices"
)

// An allowance names a difference that docs/etcd.md states.
type allowance string

const (
	changedTwice   allowance = "transactions: one that could change a key twice gets `duplicate key`"
	tiesInKeyOrder allowance = "lists: keys that a sort finds equal stay in key order"
	keptLease      allowance = "lists: `keys_only` keeps the lease"
	sortedStream   allowance = "lists: `RangeStream` with a target but no order answers as `Range`"
	freedWatchID   allowance = "watches: a compacted watch frees its id at once"
	earlyProgress  allowance = "watches: `progress_notify` reports every 5 s"
	longerLease    allowance = "leases: they last about 2% longer"
	leasesByID     allowance = "leases: they are listed by id"
	ownStatus      allowance = "calls: `Status` has the version 3.7.0, and its own sizes"
)

const (
	examplesPerKind = 2
	shownBytesMax   = 2000
)

type verdict struct {
	differences map[string]int
	accepted    map[allowance]int
}

func newVerdict() *verdict {
	return &verdict{differences: map[string]int{}, accepted: map[allowance]int{}}
}

// differ counts a difference, and prints the first ones of each kind.
func (v *verdict) differ(kind string, request, theirs, ours any) {
	if v.differences[kind]++; v.differences[kind] > examplesPerKind {
		return
	}
	fmt.Printf("DIFFERENCE %s\n  request:  %s\n  etcd:     %s\n  Rasputin: %s\n",
		kind, shortened(request), shortened(theirs), shortened(ours))
}

func shortened(value any) string {
	text := fmt.Sprint(value)
	if len(text) <= shownBytesMax {
		return text
	}
	return fmt.Sprintf("%s ... (%d bytes)", text[:shownBytesMax], len(text))
}

func (v *verdict) total() int {
	sum := 0
	for _, count := range v.differences {
		sum += count
	}
	return sum
}

// summarize prints the result. The long suite reads its first line.
func (v *verdict) summarize(amount int, what string) {
	fmt.Printf("%d %s, %d differences\n", amount, what, v.total())
	printCounts("differs", v.differences)
	printCounts("accepted", v.accepted)
}

func printCounts[Name ~string](label string, counts map[Name]int) {
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		fmt.Printf("  %-8s %8d  %s\n", label, counts[name], name)
	}
}

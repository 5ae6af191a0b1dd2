// What the model takes for right and for wrong; run by `run.sh --test`.
package main

import (
	"math"
	"testing"

	"github.com/anishathalye/porcupine"
)

func operation(from, to int64, in input, out output) porcupine.Operation {
	return porcupine.Operation{Input: in, Call: from, Output: out, Return: to}
}

func set(from, to int64, place int, written value) porcupine.Operation {
	return operation(from, to, input{kind: operationSet, place: place, written: written}, output{})
}

func scan(from, to int64, rows state) porcupine.Operation {
	return operation(from, to, input{kind: operationScan, end: placesPerHistory},
		output{rows: rows})
}

func unknown(operation porcupine.Operation) porcupine.Operation {
	operation.Return = math.MaxInt64
	operation.Output = output{unknown: true}
	return operation
}

func TestJudge(t *testing.T) {
	cas := input{kind: operationCas, place: 0, written: 2, expected: 1}
	tests := []struct {
		name    string
		history []porcupine.Operation
		want    judgement
	}{
		{"a scan sees both writes", []porcupine.Operation{
			set(1, 2, 0, 1), set(3, 4, 5, 2), scan(3, 5, state{0: 1, 5: 2})}, linearizable},
		{"a scan sees the later write without the earlier one", []porcupine.Operation{
			set(1, 2, 0, 1), set(3, 4, 5, 2), scan(1, 5, state{5: 2})}, violation},
		{"a scan without values sees the same", []porcupine.Operation{
			set(1, 2, 0, 1), set(3, 4, 5, 2), scan(1, 5, state{5: present})}, violation},
		{"a scan without values may have seen a write of unknown outcome", []porcupine.Operation{
			unknown(set(1, 2, 0, 1)), scan(3, 4, state{0: present})}, linearizable},
		{"a write of unknown outcome shows late", []porcupine.Operation{
			unknown(set(1, 2, 0, 1)), scan(3, 4, state{}), scan(5, 6, state{0: 1})}, linearizable},
		{"and then goes again", []porcupine.Operation{
			unknown(set(1, 2, 0, 1)), scan(3, 4, state{0: 1}), scan(5, 6, state{})}, violation},
		{"a cas of unknown outcome was executed", []porcupine.Operation{
			set(1, 2, 0, 1), unknown(operation(3, 4, cas, output{})), scan(5, 6, state{0: 2})},
			linearizable},
		{"a cas says that it failed and was executed", []porcupine.Operation{
			set(1, 2, 0, 1), operation(3, 4, cas, output{found: 1}), scan(5, 6, state{0: 2})},
			violation},
	}
	for _, test := range tests {
		if got := judge(test.history, t.TempDir(), "drawing"); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}

func TestPruneLeavesOutWhatNobodySaw(t *testing.T) {
	history := []porcupine.Operation{
		unknown(set(1, 2, 0, 1)), unknown(set(1, 2, 0, 2)), scan(5, 6, state{0: 2})}
	if kept := prune(history); len(kept) != 2 {
		t.Errorf("%d operations are left, want 2", len(kept))
	}
}

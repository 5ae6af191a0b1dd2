// What is right, for porcupine: a few neighbouring keys, read and written one by one or scanned
// together. Knows no servers. Pure, but for the files that explain a violation.
package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// Keys of a history. Each lies in a range of its own as long as nothing is merged.
const placesPerHistory = 6

// What a key holds: the number of the write, unique within a history; 0: no such key.
type value int32

// Of a scan that asked for keys only: the key is there, whatever it holds.
const present value = -1

type operationKind uint8

const (
	operationGet operationKind = iota
	operationSet
	operationCas
	operationDelete
	operationScan
)

type input struct {
	kind     operationKind
	place    int   // All but scans.
	written  value // Set, cas.
	expected value // Cas; 0: that the key is absent.
	// Scan: the places that one response covers, the end excluded.
	first, end int
}

type output struct {
	unknown bool  // May or may not have been executed, or still be.
	success bool  // Cas.
	found   value // Get, delete, a cas that failed: what the key held.
	rows    state // Scan.
}

type state [placesPerHistory]value

// step says whether the answer is right in this state, and what the state is afterwards.
func step(now state, in input, out output) (bool, state) {
	next := now
	switch in.kind {
	case operationGet:
		return out.found == now[in.place], now
	case operationSet:
		next[in.place] = in.written
		return true, next
	case operationCas:
		holds := now[in.place] == in.expected
		if holds {
			next[in.place] = in.written
		}
		if out.unknown {
			return true, next
		}
		return out.success == holds && (holds || out.found == now[in.place]), next
	case operationDelete:
		next[in.place] = 0
		return out.unknown || out.found == now[in.place], next
	default:
		for place := in.first; place < in.end; place++ {
			row := out.rows[place]
			if row != now[place] && (row != present || now[place] == 0) {
				return false, now
			}
		}
		return true, now
	}
}

func (in input) describe(out output) string {
	if out.unknown {
		return fmt.Sprintf("%s -> unknown", in)
	}
	switch in.kind {
	case operationSet:
		return in.String()
	case operationScan:
		return fmt.Sprintf("%s -> %v", in, out.rows[in.first:in.end])
	case operationCas:
		return fmt.Sprintf("%s -> %t, %d", in, out.success, out.found)
	default:
		return fmt.Sprintf("%s -> %d", in, out.found)
	}
}

func (in input) String() string {
	switch in.kind {
	case operationGet:
		return fmt.Sprintf("get %d", in.place)
	case operationSet:
		return fmt.Sprintf("set %d = %d", in.place, in.written)
	case operationCas:
		return fmt.Sprintf("cas %d: %d = %d", in.place, in.expected, in.written)
	case operationDelete:
		return fmt.Sprintf("delete %d", in.place)
	default:
		return fmt.Sprintf("scan %d to %d", in.first, in.end-1)
	}
}

func hash(now state) uint64 {
	sum := uint64(14695981039346656037)
	for _, held := range now {
		sum = (sum ^ uint64(uint32(held))) * 1099511628211
	}
	return sum
}

// A model whose search ends after so many steps, which bounds its memory as well: porcupine keeps
// at most one state for each.
func newModel(stepsMax int, exceeded *bool) porcupine.Model {
	steps := 0
	return porcupine.Model{
		Init: func() interface{} { return state{} },
		StepContext: func(_ context.Context, now, in, out interface{}) (bool, interface{}) {
			steps++
			if steps > stepsMax {
				*exceeded = true
				return false, now
			}
			ok, next := step(now.(state), in.(input), out.(output))
			return ok, next
		},
		Hash: func(now interface{}) uint64 { return hash(now.(state)) },
		DescribeOperation: func(in, out interface{}) string {
			return in.(input).describe(out.(output))
		},
	}
}

// prune leaves out what says nothing: of the writes with an unknown outcome those whose value nobody
// ever saw. What next reads, deletes or compares the key would have told of it; an operation of
// unknown outcome that did instead may as well have come last, where nothing depends on it.
func prune(history []porcupine.Operation) []porcupine.Operation {
	seen := map[value]bool{}
	seenPresent := state{} // Scans without values do not say what they saw.
	for _, operation := range history {
		in, out := operation.Input.(input), operation.Output.(output)
		seen[out.found] = true
		seen[in.expected] = true
		for place, row := range out.rows {
			seen[row] = true
			if row == present {
				seenPresent[place] = present
			}
		}
	}
	var kept []porcupine.Operation
	for _, operation := range history {
		in, out := operation.Input.(input), operation.Output.(output)
		if in.kind == operationScan && in.first >= in.end {
			continue // Of keys between those of the history: it would only be in the way.
		}
		writes := in.kind == operationSet || in.kind == operationCas
		if !out.unknown || !writes || seen[in.written] || seenPresent[in.place] == present {
			kept = append(kept, operation)
		}
	}
	return kept
}

type judgement uint8

const (
	linearizable judgement = iota
	violation
	undecided
)

const (
	stepsMax   = 3_000_000
	secondsMax = 60
)

// judge asks porcupine about one history; a violation is drawn into `folder`.
func judge(history []porcupine.Operation, folder, name string) judgement {
	exceeded := false
	kept := prune(history)
	result := porcupine.CheckOperationsTimeout(newModel(stepsMax, &exceeded), kept,
		secondsMax*time.Second)
	switch {
	case result == porcupine.Ok:
		return linearizable
	case result == porcupine.Unknown || exceeded:
		write(kept, folder, name)
		return undecided
	}
	explain(kept, folder, name)
	return violation
}

func explain(history []porcupine.Operation, folder, name string) {
	exceeded := false
	model := newModel(stepsMax, &exceeded)
	_, info := porcupine.CheckOperationsVerbose(model, history, secondsMax*time.Second)
	exceeded = false
	if err := porcupine.VisualizePath(newModel(math.MaxInt, &exceeded), info,
		filepath.Join(folder, name+".html")); err != nil {
		fmt.Println("porcupine: no drawing:", err)
	}
	write(history, folder, name)
}

// write keeps the history as text.
func write(history []porcupine.Operation, folder, name string) {
	var lines strings.Builder
	for _, operation := range history {
		fmt.Fprintf(&lines, "%12d %12d client %d: %s\n", operation.Call, operation.Return,
			operation.ClientId, operation.Input.(input).describe(operation.Output.(output)))
	}
	path := filepath.Join(folder, name+".txt")
	if err := os.WriteFile(path, []byte(lines.String()), 0o644); err != nil {
		fmt.Println("porcupine: no text:", err)
	}
}

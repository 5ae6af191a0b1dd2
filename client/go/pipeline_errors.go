// This file keeps the errors of a pipeline that the program has not read [L-39]. All of it needs
// the lock of the pipeline.

package rasputin

import (
	"errors"
	"fmt"
)

// Beyond this many unread errors of a kind, only their number and the latest one are kept.
const unreadKeptMax = 1024

// An errorTally has the unread errors of one kind since the last report.
type errorTally struct {
	count  int
	kept   []*pipelineOp // The first is unread, and later ones may have been read.
	latest error
}

// unreadErrors keeps unknown outcomes apart, so that no refusal hides one. Its zero value is ready.
type unreadErrors struct{ unknown, known *errorTally }

func (u *unreadErrors) add(op *pipelineOp) {
	if op.awaited.Load() {
		return
	}
	kind := &u.known
	if errors.Is(op.err, ErrOutcomeUnknown) {
		kind = &u.unknown
	}
	if *kind == nil {
		*kind = new(errorTally)
	}
	t := *kind
	op.tally, t.latest = t, op.err
	if t.count++; len(t.kept) < unreadKeptMax {
		t.kept = append(t.kept, op)
	}
}

func (op *pipelineOp) markRead() {
	if t := op.tally; t != nil {
		op.tally = nil
		for t.count--; len(t.kept) > 0 && t.kept[0].tally == nil; {
			pop(&t.kept)
		}
	}
}

func (t *errorTally) size() int {
	if t == nil {
		return 0
	}
	return t.count
}

// report returns the first unknown outcome, or else the first error, and forgets all.
func (u *unreadErrors) report() error {
	chosen, further := u.unknown, u.unknown.size()+u.known.size()-1
	if chosen.size() == 0 {
		chosen = u.known
	}
	if *u = (unreadErrors{}); further < 0 {
		return nil
	}
	first := chosen.latest
	if len(chosen.kept) > 0 {
		first = chosen.kept[0].err
	}
	var plain *Error
	if further == 0 || !errors.As(first, &plain) {
		return first
	}
	counted := *plain
	counted.Message += fmt.Sprintf(" (and %d more failed in this pipeline; their futures say why)",
		further)
	return &counted
}

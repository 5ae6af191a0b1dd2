// This file keeps all reads of one run of a transaction at one state of the store [L-31].

package rasputin

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc/codes"

	txnv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/txn/v1"
)

// runReads lets the cluster check the earlier reads of a run with each further one.
type runReads struct {
	client *Client
	turn   *turn
	all    []Comparison
	// The summary stands for so many of the first reads.
	summary    []*txnv1.Comparison
	summarised int
	// lost is set once a read is out of date, which ends the run.
	lost error
	// All reads hold at version, unless that is 0. They include all changes up to readVersion.
	version, readVersion Version
}

func (r *runReads) get(ctx context.Context, s *settings, key string) (entry Entry, err error) {
	if len(r.all) > 0 {
		entry, err = r.getFurther(ctx, s, key)
	} else if entry, err = r.client.get(ctx, s, key); err == nil {
		r.version, r.readVersion = entry.ReadVersion, entry.ReadVersion
	}
	if err != nil {
		return Entry{}, err
	}
	condition := IfAbsent()
	if entry.Found {
		condition = IfVersion(entry.Version)
	}
	r.all = append(r.all, Comparison{s.collection, key, condition})
	return entry, nil
}

func (r *runReads) getFurther(ctx context.Context, s *settings, key string) (Entry, error) {
	step := Commit{Then: []Op{GetOp(key)}}
	response, err := r.check(ctx, s, s.planFor(key), step)
	if err != nil {
		return Entry{}, err
	}
	result, f := step.result(response)
	if f != nil {
		return Entry{}, f.err
	}
	r.note(response, len(r.all)+1)
	entry := result.Results[0].Get
	entry.ReadVersion = r.readVersion
	return entry, nil
}

// addScan must succeed before the function sees the rows. Unless instant is 0, the whole interval
// was read at that version.
func (r *runReads) addScan(ctx context.Context, s *settings, parts []Comparison,
	instant Version) error {
	if len(r.all) == 0 && instant != 0 {
		r.version, r.readVersion = instant, instant
	} else {
		response, err := r.check(ctx, s, s.plan, Commit{If: parts})
		if err != nil {
			return err
		}
		r.note(response, len(r.all)+len(parts))
	}
	r.all = append(r.all, parts...)
	return nil
}

// note takes a success that covers so many reads.
func (r *runReads) note(response *txnv1.CommitResponse, count int) {
	r.summary, r.summarised = response.Summary, 0
	if len(r.summary) > 0 {
		r.summarised = count
	}
	r.version = Version(response.Version)
	r.readVersion = Version(cmp.Or(response.ReadVersion, response.Version))
}

// check runs a step behind the earlier reads, and returns only a success.
func (r *runReads) check(ctx context.Context, s *settings, p plan, step Commit) (
	*txnv1.CommitResponse, error) {
	if !s.has(timeoutOption) {
		p.queuedDeadline = r.turn.deadline
	}
	for {
		whole := Commit{If: slices.Concat(r.all[r.summarised:], step.If), Then: step.Then}
		request, err := whole.request(s.collection)
		if err != nil {
			return nil, err
		}
		request.WithinRun, request.Turn = true, r.turn.granted
		request.Comparisons = slices.Concat(r.summary, request.Comparisons)
		response := new(txnv1.CommitResponse)
		switch err := r.client.call(ctx, p, commitMethod, request, response); {
		case err != nil:
			return nil, err
		case response.Success:
			return response, nil
		case int(response.FailedComparison) >= len(r.summary):
			r.turn.noteAnswer(request, response)
			r.lost = newError(codes.Aborted, ReasonConflict, "others have changed what this run "+
				"has read; return from the transaction's function, which then runs again")
			return nil, r.lost
		}
		r.summary, r.summarised = nil, 0
	}
}

// finalVersion returns the version of a run that has only read. No failure matters any more.
func (r *runReads) finalVersion(ctx context.Context, s *settings) Version {
	if r.version != 0 || len(r.all) == 0 {
		return r.version
	}
	p := s.plan
	p.timeout = min(p.timeout, p.attemptTimeout)
	request, err := Commit{If: r.all}.request(s.collection)
	var response txnv1.CommitResponse
	if err != nil || r.client.call(ctx, p, commitMethod, request, &response) != nil ||
		!response.Success {
		return r.readVersion
	}
	return Version(response.Version)
}

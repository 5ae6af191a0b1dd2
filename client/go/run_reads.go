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
	// The summary stands for this many of the first reads.
	summary    []*txnv1.Comparison
	summarised int
	// lost is set once a read is out of date, which ends the run.
	lost error
	// All reads hold at version, unless that is 0. They include all changes up to readVersion.
	version, readVersion Version
	// eager finds a version with each read, because a former run has ended too late for one. A slow
	// function would otherwise never get a version for a busy key.
	eager bool
}

// get reads keys that the run has not read. With single, there is one, which as the first read
// needs no commit.
func (r *runReads) get(ctx context.Context, s settings, places []place, single bool) (
	entries []Entry, err error) {
	if s.collection = places[0].collection; single && len(r.all) == 0 {
		entries, err = r.getFirst(ctx, &s, places[0].key)
	} else {
		entries, err = r.getChecked(ctx, &s, places)
	}
	if err != nil {
		return nil, err
	}
	reads := make([]Comparison, len(places))
	for i, entry := range entries {
		if reads[i] = (Comparison{places[i].collection, entry.Key, IfAbsent()}); entry.Found {
			reads[i].Condition = IfVersion(entry.Version)
		}
	}
	if err := r.add(ctx, &s, reads...); err != nil {
		return nil, err
	}
	return entries, nil
}

func (r *runReads) getFirst(ctx context.Context, s *settings, key string) ([]Entry, error) {
	entry, err := r.client.get(ctx, s, key)
	r.version, r.readVersion = entry.ReadVersion, entry.ReadVersion
	return []Entry{entry}, err
}

func (r *runReads) getChecked(ctx context.Context, s *settings, places []place) ([]Entry, error) {
	step := Commit{Then: make([]Op, len(places))}
	for i, where := range places {
		step.Then[i] = GetOp(where.key, InCollection(where.collection))
	}
	response, err := r.check(ctx, s, s.planFor(places[0].key), step)
	if err != nil {
		return nil, err
	}
	result, f := step.result(response)
	if f != nil {
		return nil, f.err
	}
	r.note(response, len(r.all)+len(places))
	entries := make([]Entry, len(places))
	for i, one := range result.Results {
		entries[i] = one.Get
		entries[i].ReadVersion = r.readVersion
	}
	return entries, nil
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
	return r.add(ctx, s, parts...)
}

func (r *runReads) add(ctx context.Context, s *settings, reads ...Comparison) error {
	if r.all = append(r.all, reads...); r.eager {
		return r.findVersion(ctx, s)
	}
	return nil
}

// note takes a success that covers this many reads.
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
			return nil, r.lose(response)
		}
		r.summary, r.summarised = nil, 0
	}
}

func (r *runReads) lose(response *txnv1.CommitResponse) error {
	r.turn.conflict = response.Conflict
	r.lost = newError(codes.Aborted, ReasonConflict, "others have changed what this run has read; "+
		"return from the transaction's function, which then runs again").at(response.Conflict)
	return r.lost
}

// findVersion asks for a version at which all reads hold, unless one is known. The run is lost if
// they no longer do.
func (r *runReads) findVersion(ctx context.Context, s *settings) error {
	if r.version != 0 || len(r.all) == 0 {
		return nil
	}
	request, err := Commit{If: r.all}.request(s.collection)
	if err != nil {
		return err
	}
	var response txnv1.CommitResponse
	if err := r.client.call(ctx, s.plan, commitMethod, request, &response); err != nil {
		return err
	} else if !response.Success {
		r.eager = true
		return r.lose(&response)
	}
	r.version = Version(response.Version)
	return nil
}

// This file has commits and snapshots.

package rasputin

import (
	"cmp"
	"context"
	"slices"

	txnv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/txn/v1"
)

const commitMethod = txnv1.TxnService_Commit_FullMethodName

// Comparison is a condition on a key, for a commit or a transaction.
type Comparison struct {
	// Collection may be empty, which means the collection of the call.
	Collection string
	// Key is the key, or for [IfEntries] the start of the interval.
	Key string
	// Condition must hold for the key.
	Condition Condition
}

// Commit describes one atomic step on keys of any collections.
type Commit struct {
	// If has the comparisons. There may be none.
	If []Comparison
	// Then runs if all comparisons hold. Its gets see the state before its writes.
	Then []Op
	// Else runs if a comparison fails.
	Else []Op
	// Positions are set together with Then. Their conditions count as further comparisons.
	Positions []LogPosition
}

// CommitResult says what a commit has done.
type CommitResult struct {
	// Success says that all comparisons held, so that Then ran. Otherwise Else ran.
	Success bool
	// Version is that of all writes.
	Version Version
	// Results has one result for each operation that ran.
	Results []OpResult
	// FailedComparison is the index of a comparison that failed, unless Success is true. Positions
	// are counted behind the comparisons.
	FailedComparison int
}

// Commit compares, reads and writes several keys as one. A failed comparison is not an error. It
// takes [InCollection], [WithAppended], [WithIdempotencyKey] and [WithRepeated]. To compute writes
// from reads, use [Client.Transact].
func (c *Client) Commit(ctx context.Context, commit Commit, options ...Option) (
	CommitResult, error) {
	for _, position := range commit.Positions {
		position.noteGiven()
	}
	s, err := c.settings(options, "Commit",
		collectionOption|appendedOption|idempotencyOption|repeatedOption)
	if err != nil {
		return CommitResult{}, err
	}
	return c.commit(ctx, &s, commit)
}

func (c *Client) commit(ctx context.Context, s *settings, commit Commit) (CommitResult, error) {
	response, err := c.sendCommit(ctx, s, commit, new(turn))
	if err != nil {
		return CommitResult{}, err
	}
	if response.Repeated && len(commit.Then) == 0 {
		response.Results = nil // This commit has only asked, and they belong to the first one.
	}
	result, f := commit.result(response)
	if f != nil && commit.writes(s) {
		return CommitResult{}, f.err.afterUnknown()
	} else if f != nil {
		return CommitResult{}, f.err
	}
	if s.appended != nil {
		*s.appended = appendedOf(response)
	}
	if s.repeated != nil {
		*s.repeated = response.Repeated
	}
	return result, nil
}

// sendCommit uses the turn up, and notes there where the next one can be had.
func (c *Client) sendCommit(ctx context.Context, s *settings, commit Commit, t *turn) (
	*txnv1.CommitResponse, error) {
	request, err := commit.request(s.collection)
	if err != nil {
		return nil, err
	}
	for _, position := range commit.Positions {
		if err := c.checkNamed(ctx, s.plan, position); err != nil {
			return nil, err
		}
	}
	request.Turn, request.IdempotencyKey = t.granted, s.idempotencyKey
	p, response := s.plan, new(txnv1.CommitResponse)
	p.queuedDeadline = t.deadline
	if commit.writes(s) {
		p.needsPlace = len(t.granted) == 0 // Others wait for the end of a turn.
		err = c.write(ctx, p, commitMethod, &request.RequestId, request, response)
	} else {
		err = c.call(ctx, p, commitMethod, request, response)
	}
	if err != nil {
		return nil, err
	}
	t.noteAnswer(request, response)
	return response, nil
}

// writes counts an idempotency key too, unless the commit has nothing else and so only asks.
func (c Commit) writes(s *settings) bool {
	return len(c.Positions) > 0 ||
		slices.ContainsFunc(c.Then, Op.writes) || slices.ContainsFunc(c.Else, Op.writes) ||
		s.idempotencyKey != "" && len(c.If)+len(c.Then)+len(c.Else) > 0
}

func (c Commit) request(collection string) (*txnv1.CommitRequest, error) {
	inCommit := func(op Op) (*txnv1.Operation, error) { return op.inCommit(collection) }
	var request txnv1.CommitRequest
	var errs [5]error
	request.Comparisons, errs[0] = convertAll(c.If, func(c Comparison) (*txnv1.Comparison, error) {
		return c.encode(collection)
	})
	request.Operations, errs[1] = convertAll(onKeys(c.Then), inCommit)
	request.Otherwise, errs[2] = convertAll(c.Else, inCommit)
	request.Positions, errs[3] = convertAll(c.Positions, LogPosition.inCommit)
	request.Appends, errs[4] = encodeAppends(c.Then)
	return &request, cmp.Or(errs[:]...)
}

func convertAll[From, To any](all []From, convert func(From) (To, error)) ([]To, error) {
	converted := make([]To, len(all))
	for i, one := range all {
		var err error
		if converted[i], err = convert(one); err != nil {
			return nil, err
		}
	}
	return converted, nil
}

func (c Commit) result(response *txnv1.CommitResponse) (CommitResult, *failure) {
	ran := c.Else
	if response.Success {
		ran = c.Then
	}
	if len(response.Results) != len(onKeys(ran)) {
		return CommitResult{}, wrongResult()
	}
	result := CommitResult{Success: response.Success, Version: Version(response.Version),
		Results: make([]OpResult, len(ran)), FailedComparison: int(response.FailedComparison)}
	answers := response.Results
	for i, op := range ran {
		if op.appends() {
			continue
		}
		var f *failure
		if result.Results[i], f = op.result(answers[0]); f != nil {
			return CommitResult{}, f
		}
		answers = answers[1:]
	}
	return result, nil
}

func (c Comparison) encode(collection string) (*txnv1.Comparison, error) {
	encoded := &txnv1.Comparison{Collection: cmp.Or(c.Collection, collection), Key: []byte(c.Key)}
	switch condition := c.Condition; condition.kind {
	case ifValue:
		encoded.Expected = &txnv1.Comparison_Value{Value: condition.value}
	case ifVersion:
		encoded.Expected = &txnv1.Comparison_Version{Version: uint64(condition.version)}
	case ifAbsent:
		encoded.Expected = &txnv1.Comparison_Absent{Absent: true}
	case ifPresent:
		encoded.Expected = &txnv1.Comparison_Present{Present: true}
	case ifEntries:
		content := &txnv1.IntervalContent{End: []byte(condition.end)}
		for _, row := range condition.rows {
			content.Rows = append(content.Rows,
				&txnv1.KeyVersion{Key: []byte(row.key), Version: uint64(row.version)})
		}
		encoded.Expected = &txnv1.Comparison_Interval{Interval: content}
		return encoded, Interval{Start: c.Key, End: condition.end}.check()
	}
	return encoded, cmp.Or(checkKey(c.Key), c.Condition.check())
}

// Snapshot chooses one version for the intervals, and keeps it readable for a while. Pass it to
// [At] and [AfterVersion]. It takes [InCollection] and [WithHold].
func (c *Client) Snapshot(ctx context.Context, intervals []Interval, options ...Option) (
	Version, error) {
	s, err := c.settings(options, "Snapshot", collectionOption|holdOption)
	if err != nil {
		return 0, err
	}
	return c.snapshot(ctx, &s, intervals)
}

// ProlongSnapshot keeps the snapshot of a version readable for longer. It takes the options of
// [Client.Snapshot].
func (c *Client) ProlongSnapshot(ctx context.Context, version Version, intervals []Interval,
	options ...Option) error {
	s, err := c.settings(options, "ProlongSnapshot", collectionOption|holdOption)
	if err := cmp.Or(err, checkNotZero("the version of the snapshot", version)); err != nil {
		return err
	}
	s.at = uint64(version)
	_, err = c.snapshot(ctx, &s, intervals)
	return err
}

func (c *Client) snapshot(ctx context.Context, s *settings, intervals []Interval) (Version, error) {
	encoded, err := convertAll(intervals, func(i Interval) (*txnv1.Interval, error) {
		return &txnv1.Interval{Collection: cmp.Or(i.Collection, s.collection),
			Start: []byte(i.Start), End: []byte(i.End)}, i.check()
	})
	if err != nil {
		return 0, err
	}
	var response txnv1.SnapshotResponse
	// The node may have to ask many ranges.
	err = c.call(ctx, s.plan.patient(), txnv1.TxnService_Snapshot_FullMethodName,
		&txnv1.SnapshotRequest{Intervals: encoded, At: s.at, HoldMs: s.holdMs}, &response)
	return Version(response.Version), err
}

// This file has transactions: functions whose reads become the comparisons of one commit.

package rasputin

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
)

const (
	// A longer wait would leave a busy key to those who have just won it.
	conflictWaitMax   = 64 * time.Millisecond
	intervalRowsMax   = 1000
	commitKeyBytesMax = 1 << 20
)

// Tx is one run of a transaction's function. It sees its own writes, which take effect only when
// the function has returned nil. It is not safe for concurrent use, and ends with the function.
//
// The methods without a result check their arguments, and a mistake fails the transaction.
type Tx struct {
	client    *Client
	settings  settings
	known     map[place]Entry
	writes    map[place]Op
	reads     []Comparison
	required  []Comparison
	positions []LogPosition
	appends   []Op
	turn      turn
	mistake   error
	ended     bool
}

type place struct{ collection, key string }

func placeOf(collection, key string) place { return place{cmp.Or(collection, "default"), key} }

// Transact runs a function as a strictly serializable transaction, and returns the version of its
// commit. That is 0 if the function has neither read nor written.
//
// If something that the function has read changes before the commit, it runs again, so it should
// have no other effects. When the timeout has passed, the error is [ErrConflict]. If the function
// returns an error, nothing is written, and Transact returns that error unless the reads were out
// of date. An unknown outcome never leads to another run. It takes [InCollection].
//
// Transactions that collide on a key which they write queue for it, and the oldest goes first. They
// then have five minutes, unless the call or the client names a timeout.
func (c *Client) Transact(ctx context.Context, function func(tx *Tx) error, options ...Option) (
	Version, error) {
	s, err := c.settings(options, "Transact", collectionOption)
	if err := cmp.Or(err, c.ended(ctx)); err != nil {
		return 0, err
	}
	began := time.Now()
	runs := beginAttempts(ctx, began, s.plan.timeout)
	queued := beginAttempts(ctx, began, c.deliveryTimeout(&s))
	var granted []byte
	for waits := 0; ; waits++ {
		tx := &Tx{client: c, settings: s, known: map[place]Entry{}, writes: map[place]Op{}}
		tx.turn, granted = turn{granted: granted, deadline: queued.deadline}, nil
		version, outdated, err := tx.finish(ctx, function(tx))
		if !outdated {
			return version, err
		}
		if len(tx.turn.queue) > 0 {
			runs = queued
			granted = c.awaitTurn(ctx, s.plan, tx.turn.queue, began, &runs)
			if err := c.interruption(ctx); err != nil {
				return 0, err
			} else if granted != nil {
				continue
			}
		}
		left := time.Until(runs.deadline)
		wait, ok := waitBeforeRepeat(waits, conflictWaitMax, 0, left)
		if !ok || left-wait < runs.least {
			return 0, newError(codes.Aborted, ReasonConflict, "others have changed what the "+
				"transaction read, in each of its %d runs", waits+1).
				because(context.DeadlineExceeded)
		}
		c.sleep(ctx, wait)
		if err := c.ended(ctx); err != nil {
			return 0, err
		}
	}
}

// finish commits, or after an error of the function only checks whether its reads still hold.
func (tx *Tx) finish(ctx context.Context, failed error) (_ Version, outdated bool, _ error) {
	tx.ended = true
	if failed = cmp.Or(failed, tx.mistake); failed != nil {
		if len(tx.reads) == 0 {
			return 0, false, failed
		}
		result, err := tx.client.commit(ctx, &tx.settings, Commit{If: tx.reads}, &tx.turn)
		return 0, err == nil && !result.Success, failed
	}
	commit := Commit{If: slices.Concat(tx.required, tx.reads), Positions: tx.positions,
		Then: tx.appends}
	for _, where := range slices.SortedFunc(maps.Keys(tx.writes), comparePlaces) {
		commit.Then = append(commit.Then, tx.writes[where])
	}
	if len(commit.If)+len(commit.Then)+len(commit.Positions) == 0 {
		return 0, false, nil
	}
	result, err := tx.client.commit(ctx, &tx.settings, commit, &tx.turn)
	switch {
	case err != nil || result.Success:
		return result.Version, false, err
	case result.FailedComparison < len(tx.required):
		return 0, false, newError(codes.FailedPrecondition, ReasonFailedPrecondition,
			"required condition %d does not hold, so nothing was written",
			result.FailedComparison+1)
	case result.FailedComparison >= len(commit.If):
		return 0, false, newError(codes.FailedPrecondition, ReasonFailedPrecondition,
			"the claim or the position of a partition has changed, so nothing was written")
	}
	return 0, true, nil
}

func comparePlaces(a, b place) int {
	return cmp.Or(cmp.Compare(a.collection, b.collection), cmp.Compare(a.key, b.key))
}

func (tx *Tx) checkOpen() {
	if tx.ended {
		panic("rasputin: a Tx was used after its function had returned")
	}
}

// Get reads a key, and gives the same answer each time. An entry that the transaction has written
// itself has no version yet. It takes [InCollection].
func (tx *Tx) Get(ctx context.Context, key string, options ...Option) (Entry, error) {
	tx.checkOpen()
	s, err := tx.settings.with(options, "Tx.Get", collectionOption|timeoutOption)
	if err := cmp.Or(err, checkKey(key)); err != nil {
		return Entry{}, err
	}
	where := placeOf(s.collection, key)
	op, written := tx.writes[where]
	if written && op.kind != addOp {
		return op.writtenEntry(), nil
	}
	entry, ok := tx.known[where]
	if !ok {
		if entry, err = tx.client.get(ctx, &s, key); err != nil {
			return Entry{}, err
		}
		condition := IfAbsent()
		if entry.Found {
			condition = IfVersion(entry.Version)
		}
		tx.known[where] = entry
		tx.reads = append(tx.reads, Comparison{where.collection, key, condition})
	}
	if written {
		return op.addedTo(entry)
	}
	entry.Value = bytes.Clone(entry.Value)
	return entry, nil
}

func (op Op) writtenEntry() Entry {
	return Entry{Key: op.key, Found: op.kind == setOp, Value: bytes.Clone(op.value)}
}

// Scan reads an interval in ascending order, and protects it against new, changed and deleted keys.
// The keys may have 1 MiB together. It takes [InCollection] and [WithLimit].
func (tx *Tx) Scan(ctx context.Context, interval Interval, options ...Option) ([]Entry, error) {
	tx.checkOpen()
	s, err := tx.settings.with(options, "Tx.Scan", collectionOption|limitOption|timeoutOption)
	if err := cmp.Or(err, interval.check()); err != nil || interval.isEmpty() {
		return nil, err
	}
	interval.Collection = placeOf(cmp.Or(interval.Collection, s.collection), "").collection
	limit := int(s.limit)
	entries, deletions := tx.writtenIn(interval)
	if limit != 0 {
		s.limit += uint64(deletions)
	}
	stored, err := tx.readStored(ctx, s, interval)
	if err != nil {
		return nil, err
	}
	replaced := map[string]Entry{}
	for _, entry := range stored {
		if _, written := tx.writes[place{interval.Collection, entry.Key}]; !written {
			entries = append(entries, entry)
		} else {
			replaced[entry.Key] = entry
		}
	}
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Compare(a.Key, b.Key) })
	if limit != 0 && len(entries) >= limit {
		// What lies behind the last entry has no effect on the result, and may change.
		entries = entries[:limit]
		interval.End = keyAfter(entries[limit-1].Key)
		stored = slices.DeleteFunc(stored, func(e Entry) bool { return !interval.contains(e.Key) })
	}
	tx.protect(interval, stored)
	for i, entry := range entries {
		if op := tx.writes[place{interval.Collection, entry.Key}]; op.kind == addOp {
			if entries[i], err = op.addedTo(replaced[entry.Key]); err != nil {
				return nil, err
			}
		}
	}
	return entries, nil
}

func (tx *Tx) writtenIn(interval Interval) (entries []Entry, deletions int) {
	for where, op := range tx.writes {
		switch {
		case where.collection != interval.Collection || !interval.contains(where.key):
		case op.kind != deleteOp:
			entries = append(entries, op.writtenEntry())
		default:
			deletions++
		}
	}
	return entries, deletions
}

func (tx *Tx) readStored(ctx context.Context, s settings, interval Interval) ([]Entry, error) {
	var stored []Entry
	keyBytes := 0
	err := tx.client.scan(ctx, s, interval, func(entry Entry) bool {
		stored = append(stored, entry)
		keyBytes += len(entry.Key)
		return keyBytes <= commitKeyBytesMax
	})
	if keyBytes > commitKeyBytesMax {
		return nil, invalid("the scan has more than %d bytes of keys, which a commit cannot "+
			"compare; give it a limit, or read a snapshot", commitKeyBytesMax)
	}
	return stored, err
}

// protect divides the interval into parts that a commit can compare.
func (tx *Tx) protect(interval Interval, stored []Entry) {
	start := interval.Start
	for ; len(stored) > intervalRowsMax; stored = stored[intervalRowsMax:] {
		end := stored[intervalRowsMax].Key
		tx.reads = append(tx.reads,
			Comparison{interval.Collection, start, IfEntries(end, stored[:intervalRowsMax])})
		start = end
	}
	tx.reads = append(tx.reads,
		Comparison{interval.Collection, start, IfEntries(interval.End, stored)})
}

// Set writes a key. It takes [InCollection], [WithTTL] and [WithLease].
func (tx *Tx) Set(key string, value []byte, options ...Option) {
	tx.write(SetOp(key, bytes.Clone(value), slices.Clone(options)...))
}

// Delete removes a key. It takes [InCollection].
func (tx *Tx) Delete(key string, options ...Option) {
	tx.write(DeleteOp(key, slices.Clone(options)...))
}

func (tx *Tx) write(op Op) { tx.writes[tx.placeOfWrite(op)] = op }

// placeOfWrite also checks the operation.
func (tx *Tx) placeOfWrite(op Op) place {
	tx.checkOpen()
	s, err := op.settings("this write of a transaction", tx.settings.collection,
		collectionOption|leaseOption)
	tx.mistake = cmp.Or(tx.mistake, err)
	return placeOf(s.collection, op.key)
}

// Require adds a condition that must hold at the commit, such as that a lock is still held. If it
// does not, the transaction fails with [ErrFailedPrecondition] and does not run again.
func (tx *Tx) Require(comparison Comparison) {
	tx.checkOpen()
	tx.required = append(tx.required, comparison)
}

// SetPosition moves a group of readers in a log together with the writes. If its conditions do not
// hold, the transaction fails with [ErrFailedPrecondition].
func (tx *Tx) SetPosition(position LogPosition) {
	tx.checkOpen()
	if expected := position.ExpectedOffset; expected != nil {
		copied := *expected
		position.ExpectedOffset = &copied
	}
	tx.positions = append(tx.positions, position)
}

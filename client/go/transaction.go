// This file has transactions: functions whose reads become the comparisons of one commit.

package rasputin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

const (
	// A longer wait would leave a busy key to those who have just won it.
	conflictWaitMax   = 64 * time.Millisecond
	intervalRowsMax   = 1000
	commitKeyBytesMax = 1 << 20
)

// Tx is one run of a transaction's function. All its reads show one state of the store, together
// with its own writes, which take effect only when the function has returned nil. Concurrent calls
// run one after another, but gets that wait share one round trip. It ends with the function.
//
// If an earlier read is out of date, a read gives [ErrConflict], and so do all later ones. Return
// that error, and the function runs again. The methods without a result check their arguments, and
// a mistake fails the transaction.
type Tx struct {
	client   *Client
	settings settings
	snapshot *heldSnapshot // Only a read-only transaction has one.
	gets     getLine

	mu        sync.Mutex
	known     map[place]Entry
	writes    map[place]Op
	reads     runReads
	required  []Comparison
	positions []LogPosition
	appends   []Op
	turn      turn
	mistake   error
	ended     bool
}

type place struct{ collection, key string }

func placeOf(collection, key string) place { return place{fullName(collection), key} }

func fullName(collection string) string { return cmp.Or(collection, "default") }

func (c *Client) newTx(s settings, t turn) *Tx {
	tx := &Tx{client: c, settings: s, known: map[place]Entry{}, writes: map[place]Op{}, turn: t}
	tx.reads = runReads{client: c, turn: &tx.turn}
	return tx
}

// Transact runs a function as a strictly serializable transaction, and returns the version of its
// commit, or else one at which the store holds what it has read. That is 0 if it has neither read
// nor written. It takes [InCollection], [WithReadOnly] and [WithIdempotencyKey].
//
// If something that the function has read changes before its last read, or before the commit of its
// writes, it runs again, so it should have no other effects. When the timeout has passed, the error
// is [ErrConflict]. If the function returns an error of its own, nothing is written, and Transact
// returns that error. An unknown outcome never leads to another run.
//
// Transactions that collide on a key queue for it, and the oldest goes first. They then have five
// minutes, unless the call or the client names a timeout, or a run outlasts its turn of about 2 s.
func (c *Client) Transact(ctx context.Context, function func(tx *Tx) error, options ...Option) (
	Version, error) {
	began := time.Now()
	version, err := c.transact(ctx, began, function, options)
	if err != nil {
		noteFailedTransaction(ctx, began, err)
	}
	return version, err
}

func (c *Client) transact(ctx context.Context, began time.Time, function func(tx *Tx) error,
	options []Option) (Version, error) {
	s, err := c.settings(options, "Transact", collectionOption|readOnlyOption|idempotencyOption)
	if err := cmp.Or(err, c.ended(ctx)); err != nil {
		return 0, err
	} else if s.has(readOnlyOption) {
		return c.transactReadOnly(ctx, s, function)
	}
	runs := beginAttempts(ctx, began, s.plan.timeout)
	queued := beginAttempts(ctx, began, c.deliveryTimeout(&s))
	if err := c.checkUnused(ctx, &s); err != nil {
		return 0, err
	}
	var granted []byte
	var conflict *rasputinv1.ConflictKey
	for waits, eager := 0, false; ; waits++ {
		tx := c.newTx(s, turn{granted: granted, deadline: queued.deadline})
		tx.reads.eager = eager
		version, outdated, err := tx.finish(ctx, function(tx))
		if eager = tx.reads.eager; !outdated {
			return version, afterLoss(err, conflict)
		}
		conflict = tx.turn.conflict
		if tx.turn.tooSlow != "" && time.Since(began) >= s.plan.timeout {
			return 0, tx.turn.lastConflict(waits + 1)
		}
		if granted = nil; len(tx.turn.queue) > 0 {
			granted, err = c.awaitTurn(ctx, s.plan, tx.turn.queue, began, &queued)
			if !errors.Is(err, ErrPermissionDenied) {
				runs = queued
			}
			if err := c.interruption(ctx); err != nil {
				return 0, err
			} else if granted != nil {
				continue
			}
		}
		left := time.Until(runs.deadline)
		wait, ok := waitBeforeRepeat(waits, conflictWaitMax, 0, left)
		if !ok || left-wait < runs.least {
			return 0, tx.turn.lastConflict(waits + 1)
		}
		c.sleep(ctx, wait)
		if err := c.ended(ctx); err != nil {
			return 0, afterLoss(err, conflict)
		}
	}
}

// end waits for a call that is under way, and returns the error of the run.
func (tx *Tx) end(failed error) error {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.ended = true
	return cmp.Or(failed, tx.mistake)
}

// finish commits if the run needs that, and in any case ends its turn.
func (tx *Tx) finish(ctx context.Context, failed error) (_ Version, outdated bool, _ error) {
	failed = tx.end(failed)
	parts := len(tx.writes) + len(tx.appends) + len(tx.positions) + len(tx.required)
	if tx.reads.lost == nil && failed == nil && parts > 0 {
		return tx.commit(ctx)
	}
	tx.client.endTurn(ctx, tx.settings.plan, tx.turn.granted)
	switch {
	case errors.Is(failed, ErrOutcomeUnknown):
		return 0, false, failed
	case tx.reads.lost != nil:
		return 0, true, nil
	case failed != nil:
		return 0, false, tx.unlessCommitted(ctx, failed)
	}
	if err := tx.reads.findVersion(ctx, &tx.settings); err != nil {
		return 0, tx.reads.lost != nil, err
	}
	return tx.reads.version, false, nil
}

func (tx *Tx) commit(ctx context.Context) (_ Version, outdated bool, _ error) {
	commit := Commit{If: slices.Concat(tx.required, tx.reads.all), Positions: tx.positions,
		Then: tx.appends}
	for _, where := range slices.SortedFunc(maps.Keys(tx.writes), comparePlaces) {
		commit.Then = append(commit.Then, tx.writes[where])
	}
	response, err := tx.client.sendCommit(ctx, &tx.settings, commit, &tx.turn)
	unmet := func(format string, arguments ...any) error {
		return tx.unlessCommitted(ctx, newError(codes.FailedPrecondition, ReasonFailedPrecondition,
			format+", so nothing was written", arguments...))
	}
	switch failed := int(response.GetFailedComparison()); {
	case response.GetRepeated(),
		tx.settings.has(idempotencyOption) && errors.Is(err, ErrAlreadyExists):
		return 0, false, committedBefore()
	case err != nil || response.Success:
		return Version(response.GetVersion()), false, err
	case failed < len(tx.required):
		return 0, false, unmet("required condition %d does not hold", failed+1)
	case failed >= len(commit.If):
		return 0, false, unmet("the claim or the position of a partition has changed")
	}
	return 0, true, nil
}

// unlessCommitted returns a run's error, unless that may come from the writes of a twin.
func (tx *Tx) unlessCommitted(ctx context.Context, failed error) error {
	return cmp.Or(tx.client.checkUnused(ctx, &tx.settings), failed)
}

func comparePlaces(a, b place) int {
	return cmp.Or(cmp.Compare(a.collection, b.collection), cmp.Compare(a.key, b.key))
}

// lock begins a call of the function, which must then unlock the mutex.
func (tx *Tx) lock() {
	tx.mu.Lock()
	if tx.ended {
		tx.mu.Unlock()
		panic("rasputin: a Tx was used after its function had returned")
	}
}

// lockToChange is lock for a call that adds to the commit.
func (tx *Tx) lockToChange() {
	tx.lock()
	if tx.snapshot != nil {
		tx.mistake = cmp.Or(tx.mistake, refusedByReadOnly())
	}
}

func (op Op) writtenEntry() Entry {
	return Entry{Key: op.key, Found: op.kind == setOp, Value: bytes.Clone(op.value)}
}

// Scan reads an interval in the order of its keys, and protects it against new, changed and deleted
// keys. If its limit stops it, it protects only the part that it has read. The keys may have 1 MiB
// together, except with [WithReadOnly]. It takes [InCollection], [WithLimit] and [WithReverse].
func (tx *Tx) Scan(ctx context.Context, interval Interval, options ...Option) ([]Entry, error) {
	tx.lock()
	defer tx.mu.Unlock()
	s, err := tx.settings.with(options, "Tx.Scan",
		collectionOption|limitOption|reverseOption|timeoutOption)
	if err := cmp.Or(tx.reads.lost, err, interval.check()); err != nil || interval.isEmpty() {
		return nil, err
	}
	s.collection = fullName(cmp.Or(interval.Collection, s.collection))
	if interval.Collection = s.collection; tx.snapshot != nil {
		return tx.snapshot.scan(ctx, s, interval)
	}
	limit := int(s.limit)
	entries, deletions := tx.writtenIn(interval)
	if limit != 0 {
		s.limit += uint64(deletions)
	}
	s.given |= eachPageOption // The run compares the rows anyway.
	reader := newScanner(&s, interval)
	stored, err := tx.readStored(ctx, s.plan, reader)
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
	reverse := s.has(reverseOption)
	if reverse {
		slices.Reverse(entries)
		slices.Reverse(stored) // A comparison lists its rows in ascending order.
	}
	if limit != 0 && len(entries) >= limit {
		// What lies behind the last entry has no effect on the result, and may change.
		if entries = entries[:limit]; reverse {
			interval.Start = entries[limit-1].Key
		} else {
			interval.End = keyAfter(entries[limit-1].Key)
		}
		stored = slices.DeleteFunc(stored, func(e Entry) bool { return !interval.contains(e.Key) })
	}
	err = tx.reads.addScan(ctx, &s, comparisonsOf(interval, stored), reader.instantOf(interval))
	if err != nil {
		return nil, err
	}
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

func (tx *Tx) readStored(ctx context.Context, p plan, reader *scanner) (stored []Entry, _ error) {
	keyBytes := 0
	err := reader.each(ctx, tx.client, p, func(entry Entry) bool {
		stored = append(stored, entry)
		keyBytes += len(entry.Key)
		return keyBytes <= commitKeyBytesMax
	})
	if keyBytes > commitKeyBytesMax {
		return nil, invalid("the scan has more than %d bytes of keys, which a commit cannot "+
			"compare; give it a limit, or use WithReadOnly", commitKeyBytesMax)
	}
	return stored, err
}

// comparisonsOf divides the interval into parts that a commit can compare.
func comparisonsOf(interval Interval, stored []Entry) (parts []Comparison) {
	start := interval.Start
	for ; len(stored) > intervalRowsMax; stored = stored[intervalRowsMax:] {
		end := stored[intervalRowsMax].Key
		parts = append(parts,
			Comparison{interval.Collection, start, IfEntries(end, stored[:intervalRowsMax])})
		start = end
	}
	return append(parts, Comparison{interval.Collection, start, IfEntries(interval.End, stored)})
}

// Set writes a key. It takes [InCollection], [WithTTL], [WithLease] and [WithKeepExpiry], which
// keeps the expiry that the transaction's own writes have left.
func (tx *Tx) Set(key string, value []byte, options ...Option) {
	tx.write(SetOp(key, bytes.Clone(value), slices.Clone(options)...))
}

// Delete removes a key. It takes [InCollection].
func (tx *Tx) Delete(key string, options ...Option) {
	tx.write(DeleteOp(key, slices.Clone(options)...))
}

func (tx *Tx) write(op Op) {
	tx.lockToChange()
	defer tx.mu.Unlock()
	where := tx.placeOfWrite(op)
	keepsExpiry := func(option Option) bool { return option.kind == keepExpiryOption }
	if slices.ContainsFunc(op.options, keepsExpiry) { // [L-34]
		switch earlier := tx.writes[where]; earlier.kind {
		case setOp:
			op.options = earlier.options
		case addOp:
			op.options = append(earlier.options, WithKeepExpiry())
		case deleteOp:
			op.options = slices.DeleteFunc(op.options, keepsExpiry)
		}
	}
	tx.writes[where] = op
}

// placeOfWrite also checks the operation.
func (tx *Tx) placeOfWrite(op Op) place {
	s, err := op.settings(ofTransaction, tx.settings.collection)
	tx.mistake = cmp.Or(tx.mistake, err)
	return placeOf(s.collection, op.key)
}

// Require adds a condition that must hold at the commit, such as that a lock is still held. If it
// does not, the transaction fails with [ErrFailedPrecondition] and does not run again.
func (tx *Tx) Require(comparison Comparison) {
	tx.lockToChange()
	defer tx.mu.Unlock()
	tx.required = append(tx.required, comparison)
}

// SetPosition moves a group of readers in a log together with the writes. If its conditions do not
// hold, the transaction fails with [ErrFailedPrecondition].
func (tx *Tx) SetPosition(position LogPosition) {
	tx.lockToChange()
	defer tx.mu.Unlock()
	if expected := position.ExpectedOffset; expected != nil {
		copied := *expected
		position.ExpectedOffset = &copied
	}
	if position.Partition != nil {
		copied := *position.Partition
		position.Partition = &copied
	}
	position.noteGiven()
	tx.positions = append(tx.positions, position)
}

// This file has the gets of a transaction, and lets those that wait share one call [L-31].

package rasputin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
)

// Get reads a key, and gives the same answer each time. An entry that the transaction has written
// itself has no version yet. It takes [InCollection].
func (tx *Tx) Get(ctx context.Context, key string, options ...Option) (Entry, error) {
	entries, err := tx.get(ctx, "Tx.Get", &waitingGet{keys: []string{key}, single: true}, options)
	if err != nil {
		return Entry{}, err
	}
	return entries[0], nil
}

// GetMany is [Tx.Get] for several keys in one round trip. It returns an entry for each, in their
// order. The limits of a commit apply, which are 1,024 keys and 16 MiB of values, except with
// [WithReadOnly]. It takes [InCollection].
func (tx *Tx) GetMany(ctx context.Context, keys []string, options ...Option) ([]Entry, error) {
	return tx.get(ctx, "Tx.GetMany", &waitingGet{keys: keys}, options)
}

// A waitingGet is one call of Get or GetMany.
type waitingGet struct {
	keys     []string
	single   bool
	settings settings
	// Only the goroutine that has the turn of the line changes the further fields.
	alone, done bool
	entries     []Entry
	err         error
}

// A getLine lets one get at a time make a call, for itself and for all that wait. The others need
// no turn for their results, so they can start their next gets while a further call is under way.
type getLine struct {
	mu      sync.Mutex
	waiting []*waitingGet
	busy    bool
	freed   signal
}

func (tx *Tx) get(ctx context.Context, call string, g *waitingGet, options []Option) (
	_ []Entry, err error) {
	g.settings, err = tx.settings.with(options, call, collectionOption|timeoutOption)
	for _, key := range g.keys {
		err = cmp.Or(err, checkKey(key))
	}
	if err != nil {
		return nil, err
	}
	g.settings.collection = fullName(g.settings.collection)
	line := &tx.gets
	line.mu.Lock()
	defer line.mu.Unlock()
	line.waiting = append(line.waiting, g)
	for !g.done {
		if line.busy {
			line.freed.wait(context.Background(), &line.mu)
		} else {
			tx.takeTurn(ctx, g)
		}
	}
	return g.entries, g.err
}

// takeTurn needs the lock of the line, and releases it for the call.
func (tx *Tx) takeTurn(ctx context.Context, own *waitingGet) {
	line := &tx.gets
	line.busy = true
	line.mu.Unlock()
	var ended []*waitingGet
	defer func() { // It also runs after the panic of a Tx that has ended.
		line.mu.Lock()
		for _, g := range ended {
			g.done = true
		}
		line.waiting = slices.DeleteFunc(line.waiting, func(g *waitingGet) bool { return g.done })
		line.busy = false
		line.freed.wake()
	}()
	tx.lock()
	defer tx.mu.Unlock()
	group := []*waitingGet{own}
	if first := tx.snapshot == nil && len(tx.reads.all) == 0; !own.alone && !first {
		line.mu.Lock()
		group = slices.Clone(line.waiting)
		line.mu.Unlock()
	}
	ended = tx.serve(ctx, own, group)
}

// serve reads for a group, and returns those of its gets that have an outcome. Others try again.
func (tx *Tx) serve(ctx context.Context, own *waitingGet, group []*waitingGet) []*waitingGet {
	stored, err := tx.readFor(ctx, own, group)
	switch {
	case len(group) == 1:
	case errors.Is(err, ErrInvalidArgument): // Each may keep within the limits by itself.
		for _, g := range group {
			g.alone = true
		}
		return nil
	case err != nil && ctx.Err() != nil: // The others have contexts of their own.
		group = []*waitingGet{own}
	}
	for _, g := range group {
		if g.err = err; err == nil {
			g.entries, g.err = tx.shownTo(g, stored)
		}
	}
	return group
}

// readFor returns a map with all stored entries that the group needs.
func (tx *Tx) readFor(ctx context.Context, own *waitingGet, group []*waitingGet) (
	map[place]Entry, error) {
	if tx.reads.lost != nil {
		return nil, tx.reads.lost
	}
	var places []place
	listed := map[place]bool{}
	for _, g := range group {
		for _, key := range g.keys {
			where := place{g.settings.collection, key}
			op, written := tx.writes[where]
			if _, known := tx.known[where]; !known && !listed[where] && (!written || op.kind == addOp) {
				places, listed[where] = append(places, where), true
			}
		}
	}
	stored, read := tx.known, tx.reads.get
	if tx.snapshot != nil { // It keeps nothing, because its reads have no limit.
		stored, read = map[place]Entry{}, tx.snapshot.get
	}
	if len(places) == 0 {
		return stored, nil
	}
	entries, err := read(ctx, own.settings, places, own.single && len(places) == 1)
	for i, entry := range entries {
		stored[places[i]] = entry
	}
	return stored, err
}

// shownTo lays the writes of the transaction over the stored entries.
func (tx *Tx) shownTo(g *waitingGet, stored map[place]Entry) (entries []Entry, err error) {
	entries = make([]Entry, len(g.keys))
	for i, key := range g.keys {
		where := place{g.settings.collection, key}
		switch op, written := tx.writes[where]; {
		case !written:
			entries[i] = stored[where]
			entries[i].Value = bytes.Clone(entries[i].Value)
		case op.kind != addOp:
			entries[i] = op.writtenEntry()
		default:
			if entries[i], err = op.addedTo(stored[where]); err != nil {
				return nil, err
			}
		}
	}
	return entries, nil
}

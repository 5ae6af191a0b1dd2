// This file keeps a copy of some keys up to date [L-15].

package rasputin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
)

const (
	cacheBytesMax = 1 << 30
	cachePause    = 500 * time.Millisecond
)

// Cache is a copy in memory of all keys with a prefix. It shows whole transactions and never goes
// back, but it may lag, and keeps its state in an outage. A value that expires is hidden from then
// on by this machine's clock. It is safe for concurrent use, and must be closed.
//
// A cache is empty once it is too large, and while it lacks its right or its collection.
// [Cache.Err] and [Cache.Await] then give the cause, so check Err where a key's absence matters.
type Cache struct {
	client   *Client
	settings settings
	interval Interval
	stop     context.CancelFunc

	mu       sync.RWMutex
	state    *cacheState
	err      error
	dropped  bool // The rows are gone until a new snapshot is loaded [L-30].
	stopped  bool
	advanced signal
}

// WithMaxBytes stops a cache that grows beyond about this size. The default is 1 GiB. While a cache
// loads anew, it holds the old state too.
func WithMaxBytes(size int) Option {
	return Option{"WithMaxBytes", maxBytesOption,
		cmp.Or(checkNotNegative("the size", size), checkNotZero("the size", uint64(size))),
		func(s *settings) { s.maxBytes = size }}
}

// Cache loads a snapshot, and then follows the changes. The context applies only to that first
// load. It takes [InCollection] and [WithMaxBytes].
func (c *Client) Cache(ctx context.Context, prefix string, options ...Option) (*Cache, error) {
	s, err := c.settings(options, "Cache", collectionOption|maxBytesOption)
	cache := &Cache{client: c, settings: s, interval: Prefix(prefix)}
	cache.settings.maxBytes = cmp.Or(s.maxBytes, cacheBytesMax)
	if err := cmp.Or(err, cache.interval.check()); err != nil {
		return nil, err
	}
	if err := cache.load(ctx); err != nil {
		return nil, err
	}
	ctx, cache.stop = context.WithCancel(c.lifetime)
	if err := c.spawn(func() { cache.run(ctx) }); err != nil {
		return nil, err
	}
	return cache, nil
}

var errCacheFull = errors.New("rasputin: the cache is full")

func (c *Cache) checkSize(state *cacheState) error {
	if state.bytes <= c.settings.maxBytes {
		return nil
	}
	return newError(codes.ResourceExhausted, "", "the cache needs more than %d bytes; raise "+
		"WithMaxBytes, or choose a longer prefix", c.settings.maxBytes).because(errCacheFull)
}

func (c *Cache) load(ctx context.Context) error {
	state, s := &cacheState{entries: map[string]*cached{}}, c.settings
	s.given, s.snapshotVersion = s.given|snapshotOption, &state.version
	err := c.client.scan(ctx, s, c.interval, func(entry Entry) bool {
		state.set(entry)
		return c.checkSize(state) == nil
	})
	if err := cmp.Or(err, c.checkSize(state)); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state, c.err, c.dropped = state, nil, false
	c.advanced.wake()
	return nil
}

// run is the goroutine that follows the changes, and the only one that changes the state.
func (c *Cache) run(ctx context.Context) {
	cursor := &changeCursor{mark: c.state.version} // It is nil if a new snapshot is needed.
	var err error
	for ctx.Err() == nil && !errors.Is(err, errCacheFull) {
		if cursor == nil {
			if err = c.load(ctx); err == nil {
				cursor = &changeCursor{mark: c.state.version}
			}
		}
		if cursor != nil {
			err = cursor.read(ctx, c.client.followChanges(&c.settings, c.interval, cursor), c.apply)
			err = cmp.Or(err, c.Err())
		}
		c.report(err, false)
		if c.dropped || errors.Is(err, ErrHistoryGone) {
			cursor = nil
		}
		c.client.sleep(ctx, cachePause)
	}
	if !errors.Is(err, errCacheFull) {
		err = closedError("cache")
	}
	c.report(err, true)
}

func (c *Cache) report(err error, stopped bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = stopped
	c.setError(err)
}

// setError needs the lock. It drops the rows for errors that, unlike an outage, do not pass by
// themselves.
func (c *Cache) setError(err error) {
	if errors.Is(err, errCacheFull) || refusesForGood(err) {
		c.state, c.dropped = &cacheState{}, true
	}
	c.err = err
	c.advanced.wake()
}

func (c *Cache) apply(batch ChangeBatch) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.apply(batch)
	c.setError(c.checkSize(c.state))
	return c.err == nil
}

// shown returns a copy for the user, unless the entry is missing or has expired.
func (e *cached) shown(now time.Time) (Entry, bool) {
	if e == nil || e.Expires != 0 && !now.Before(e.Expires.Time()) {
		return Entry{}, false
	}
	entry := e.Entry
	entry.Value = bytes.Clone(entry.Value)
	return entry, true
}

// Get returns the state of a key. One without the cache's prefix is never found.
func (c *Cache) Get(key string) Entry {
	c.mu.RLock()
	defer c.mu.RUnlock()
	entry, _ := c.state.entries[key].shown(time.Now())
	entry.Key, entry.ReadVersion = key, c.state.version
	return entry
}

// Rows returns the entries whose keys begin with prefix, in their order and all of one state. It
// looks at each key of the cache.
func (c *Cache) Rows(prefix string) []Entry {
	var rows []Entry
	c.mu.RLock()
	now := time.Now()
	for key, stored := range c.state.entries {
		if !strings.HasPrefix(key, prefix) {
			continue
		}
		if entry, lives := stored.shown(now); lives {
			entry.ReadVersion = c.state.version
			rows = append(rows, entry)
		}
	}
	c.mu.RUnlock()
	slices.SortFunc(rows, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return rows
}

// Version returns the version up to which the cache has every change, or 0 if it has dropped
// its rows.
func (c *Cache) Version() Version {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.state.version
}

// Await waits until the cache has reached a version, such as that of a write to one of its keys. It
// fails when the context ends, and when the cache stops or drops its rows.
func (c *Cache) Await(ctx context.Context, version Version) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ; c.dropped || c.state.version < version; c.advanced.wait(ctx, &c.mu) {
		if c.dropped || c.stopped {
			return c.err
		}
		if ctx.Err() != nil {
			return contextError(ctx)
		}
	}
	return nil
}

// Err returns why the cache does not follow at present, or nil. It keeps trying unless it is too
// large or closed.
func (c *Cache) Err() error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.err
}

// Close stops following, and keeps the last state readable. It always returns nil.
func (c *Cache) Close() error {
	c.stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.stopped {
		c.advanced.wait(context.Background(), &c.mu)
	}
	return nil
}

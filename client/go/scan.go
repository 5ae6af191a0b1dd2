// This file reads intervals of keys page by page [L-8].

package rasputin

import (
	"cmp"
	"context"
	"iter"
	"time"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

const (
	pageRowsMax     = 1000
	pageBytesMax    = 4 << 20
	scanHold        = 10 * time.Minute
	scanProlongTime = time.Minute

	scanOptions = readOptions | limitOption | keysOnlyOption | pageSizeOption | snapshotOption |
		reverseOption
)

// Scan reads the keys of an interval in ascending order. The entries are of one state only with
// [WithSnapshot] or [At]. The timeout applies to each page, so the loop may take its time. It takes
// the options of [Client.Get], and [WithLimit], [WithKeysOnly], [WithPageSize], [WithReverse] and
// [WithSnapshot].
func (c *Client) Scan(ctx context.Context, interval Interval,
	options ...Option) iter.Seq2[Entry, error] {
	s, err := c.settings(options, "Scan", scanOptions)
	if s.has(snapshotOption) && s.has(atOption|atLeastOption|stalenessOption) {
		err = invalid("WithSnapshot excludes At, AtLeast and WithStaleness")
	}
	return iterate(cmp.Or(err, interval.check()), func(yield func(Entry) bool) error {
		return c.scan(ctx, s, interval, yield)
	})
}

// iterate makes an iterator whose last item is the error of run. If the arguments were refused, it
// gives only that error. After yield has returned false, run must return nil.
func iterate[T any](refusal error, run func(yield func(T) bool) error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		err := refusal
		if err == nil {
			err = run(func(item T) bool { return yield(item, nil) })
		}
		if err != nil {
			var none T
			yield(none, err)
		}
	}
}

func (c *Client) scan(ctx context.Context, s settings, interval Interval,
	yield func(Entry) bool) error {
	return c.newPageReader(s, interval).each(ctx, yield)
}

func (c *Client) newPageReader(s settings, interval Interval) *pageReader {
	interval.Collection = cmp.Or(interval.Collection, s.collection)
	return &pageReader{client: c, settings: s, whole: interval, rest: interval}
}

// each reads the next page while yield takes the entries of the present one.
func (r *pageReader) each(ctx context.Context, yield func(Entry) bool) error {
	c, s := r.client, &r.settings
	if s.has(snapshotOption) {
		if err := r.holdSnapshot(ctx); err != nil {
			return err
		}
		if s.snapshotVersion != nil {
			*s.snapshotVersion = Version(s.at)
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next := make(chan page, 1)
	for current := r.read(ctx); ; current = <-next {
		more := current.err == nil && !r.done
		if more {
			if err := c.spawn(func() { next <- r.read(ctx) }); err != nil {
				return err
			}
		}
		for _, entry := range current.entries {
			if err := c.ended(ctx); err != nil || !yield(entry) {
				return err
			}
		}
		if !more {
			return current.err
		}
	}
}

// A page may have both entries and an error, which comes behind them.
type page struct {
	entries []Entry
	bytes   int
	err     error
}

// A pageReader is used by one goroutine at a time.
type pageReader struct {
	client   *Client
	settings settings
	whole    Interval
	rest     Interval
	count    uint64
	heldAt   time.Time
	done     bool
	answered bool
	// instant is the version of an ascending scan that one response has covered, and otherwise 0.
	instant Version
}

// holdSnapshot takes the snapshot, or prolongs it.
func (r *pageReader) holdSnapshot(ctx context.Context) error {
	s := r.settings
	s.holdMs = milliseconds(scanHold)
	now := time.Now()
	version, err := r.client.snapshot(ctx, &s, []Interval{r.whole})
	if err == nil {
		r.settings.at, r.heldAt = uint64(version), now
		r.settings.consistency = 0 // A read at a version relies on no clock anyway.
	}
	return err
}

func (r *pageReader) read(ctx context.Context) page {
	var p page
	if r.settings.has(snapshotOption) && time.Since(r.heldAt) >= scanProlongTime {
		if p.err = r.holdSnapshot(ctx); p.err != nil {
			return p
		}
	}
	p.err = r.client.run(ctx, r.settings.plan, func(ctx context.Context, l link) *failure {
		if r.done {
			return nil
		}
		before := r.rest
		f := readStream(ctx, l, kvv1.KvService_Scan_FullMethodName, r.request(),
			func(response *kvv1.ScanResponse) bool { return r.take(response, &p) })
		if f != nil {
			f.progress = len(p.entries) > 0 || r.rest != before
		}
		return f
	})
	return p
}

func (r *pageReader) request() *kvv1.ScanRequest {
	s := &r.settings
	limit := uint64(min(cmp.Or(s.pageSize, pageRowsMax), pageRowsMax))
	if s.limit != 0 {
		limit = min(limit, s.limit-r.count)
	}
	return &kvv1.ScanRequest{Collection: r.whole.Collection, Start: []byte(r.rest.Start),
		End: []byte(r.rest.End), Limit: limit, KeysOnly: s.has(keysOnlyOption),
		Consistency: s.consistency, At: s.at, StalenessMaxMs: s.stalenessMs,
		AtLeastVersion: s.atLeast, Reverse: s.has(reverseOption)}
}

// take adds a response to the page, and reports whether the page has room for more.
func (r *pageReader) take(response *kvv1.ScanResponse, p *page) bool {
	if p.entries == nil {
		p.entries = make([]Entry, 0, len(response.Rows))
	}
	for _, row := range response.Rows {
		p.entries = append(p.entries, Entry{Key: string(row.Key), Found: true, Value: row.Value,
			ValueOmitted: r.settings.has(keysOnlyOption), Version: Version(row.Version),
			Expires: Version(row.Expires), Lease: LeaseID(row.LeaseId),
			ReadVersion: Version(response.ReadVersion)})
		p.bytes += len(row.Key) + len(row.Value)
	}
	// A node sends no response for an empty range, so even the only one may cover just a part.
	if r.instant = 0; !r.answered && string(response.Covered.GetStart()) == r.whole.Start {
		r.instant = Version(response.ReadVersion)
	}
	r.answered = true
	r.count += uint64(len(response.Rows))
	r.done = !response.More || r.settings.limit != 0 && r.count >= r.settings.limit
	switch reverse, resume := r.settings.has(reverseOption), string(response.ResumeKey); {
	case len(response.Rows) > 0 && reverse:
		r.rest.End = p.entries[len(p.entries)-1].Key
	case len(response.Rows) > 0:
		r.rest.Start = keyAfter(p.entries[len(p.entries)-1].Key)
		r.done = r.done || r.rest.Start == ""
	case !reverse:
		r.rest.Start = max(r.rest.Start, resume)
	case resume != "":
		r.rest.End = min(cmp.Or(r.rest.End, resume), resume)
	}
	return p.bytes < pageBytesMax
}

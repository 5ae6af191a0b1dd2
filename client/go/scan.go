// This file reads intervals of keys as one stream, which goes on at another node after a break
// [L-8].

package rasputin

import (
	"bytes"
	"cmp"
	"context"
	"iter"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

const (
	pageRowsMax = 1000

	scanOptions = readOptions | limitOption | keysOnlyOption | pageSizeOption | snapshotOption |
		reverseOption | eachPageOption
)

// Scan reads the keys of an interval in ascending order, as they were at one moment. That is the
// [Entry.ReadVersion] of all entries. The timeout applies to each page, so the loop may take its
// time, but after a very long pause the error is [ErrHistoryGone]. It takes the options of
// [Client.Get], and [WithLimit], [WithKeysOnly], [WithPageSize], [WithReverse], [WithSnapshot] and
// [WithEachPage]. With the last one or [WithStaleness], each page has a moment of its own.
func (c *Client) Scan(ctx context.Context, interval Interval,
	options ...Option) iter.Seq2[Entry, error] {
	s, err := c.scanSettings(options, "Scan", interval)
	return iterate(err, func(yield func(Entry) bool) error { return c.scan(ctx, s, interval, yield) })
}

// scanSettings also checks the interval.
func (c *Client) scanSettings(options []Option, call string, interval Interval) (settings, error) {
	s, err := c.settings(options, call, scanOptions)
	if s.has(snapshotOption) && s.has(atOption|atLeastOption|stalenessOption|eachPageOption) {
		err = invalid("WithSnapshot excludes At, AtLeast, WithStaleness and WithEachPage")
	}
	return s, cmp.Or(err, interval.check())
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
	return newScanner(&s, interval).each(ctx, c, s.plan, yield)
}

// A scanner is used by one goroutine.
type scanner struct {
	// request asks for what is left of the scan.
	request  *kvv1.ScanRequest
	tell     *Version
	version  uint64 // It is that of the first response.
	answered bool
	// covered is that of the only response so far, and otherwise nil.
	covered *kvv1.KeySpan
	counted uint64 // It is the sum of the responses' counts.
}

func newScanner(s *settings, interval Interval) *scanner {
	return &scanner{tell: s.snapshotVersion, request: &kvv1.ScanRequest{
		Collection: cmp.Or(interval.Collection, s.collection),
		Start:      []byte(interval.Start), End: []byte(interval.End), Limit: s.limit,
		KeysOnly: s.has(keysOnlyOption), Reverse: s.has(reverseOption),
		PageRowsMax: uint32(min(s.pageSize, pageRowsMax)), Consistency: s.consistency, At: s.at,
		StalenessMaxMs: s.stalenessMs, AtLeastVersion: s.atLeast,
		Snapshot: s.has(snapshotOption), EachPage: s.has(eachPageOption)}}
}

func (s *scanner) each(ctx context.Context, c *Client, p plan, yield func(Entry) bool) error {
	stream := newFollower[kvv1.ScanResponse](c, p, kvv1.KvService_Scan_FullMethodName,
		func() proto.Message { return s.request })
	stream.plan.attemptTimeout = p.attemptTimeout
	stream.silence, stream.owed = min(p.attemptTimeout, p.timeout), true
	defer stream.close()
	for done := false; !done; {
		response, _, err := stream.next(ctx)
		if err == nil {
			err = s.noteMoment(response)
		}
		if err != nil {
			return err
		}
		s.counted += response.Count
		var moved bool
		if moved, done = s.advance(response); done {
			stream.finish()
		} else if moved {
			stream.served()
		}
		for _, row := range response.Rows {
			entry := Entry{Key: string(row.Key), Found: true, Value: row.Value,
				ValueOmitted: s.request.KeysOnly, Version: Version(row.Version),
				Expires: Version(row.Expires), Lease: LeaseID(row.LeaseId),
				ReadVersion: Version(response.ReadVersion)}
			if err := c.ended(ctx); err != nil || !yield(entry) {
				return err
			}
		}
	}
	return nil
}

// noteMoment makes the rest of the scan show the state of its first response, unless each page may
// have its own.
func (s *scanner) noteMoment(response *kvv1.ScanResponse) error {
	r := s.request
	oneMoment := !r.EachPage && r.StalenessMaxMs == 0
	if s.covered = nil; s.answered {
		if oneMoment && response.ReadVersion != s.version {
			return newError(codes.FailedPrecondition, ReasonFailedPrecondition,
				upgradeAdvice+": the pages of a scan show different moments")
		}
		return nil
	}
	s.answered, s.version, s.covered = true, response.ReadVersion, response.Covered
	if s.tell != nil {
		*s.tell = Version(s.version)
	}
	if oneMoment {
		r.At, r.Snapshot, r.AtLeastVersion, r.Consistency = s.version, false, 0, 0
	}
	return nil
}

// instantOf returns the version at which one response has read all of an interval, or else 0. A
// node sends no response for an empty range, so even the only one may cover just a part.
func (s *scanner) instantOf(interval Interval) Version {
	start, end := string(s.covered.GetStart()), string(s.covered.GetEnd())
	if s.covered == nil || interval.Start < start ||
		end != "" && (interval.End == "" || interval.End > end) {
		return 0
	}
	return Version(s.version)
}

// advance takes what a response covers out of the request.
func (s *scanner) advance(response *kvv1.ScanResponse) (moved, done bool) {
	r, count, resume := s.request, uint64(len(response.Rows)), response.ResumeKey
	if !response.More || r.Limit != 0 && count >= r.Limit {
		return true, true
	}
	if r.Limit != 0 {
		r.Limit -= count
	}
	switch {
	case count > 0 && r.Reverse:
		r.End = response.Rows[count-1].Key
	case count > 0:
		r.Start = []byte(keyAfter(string(response.Rows[count-1].Key)))
		return true, len(r.Start) == 0
	case !r.Reverse && bytes.Compare(resume, r.Start) > 0:
		r.Start = resume
	case r.Reverse && len(resume) > 0 && (len(r.End) == 0 || bytes.Compare(resume, r.End) < 0):
		r.End = resume
	default:
		return false, false
	}
	return true, false
}

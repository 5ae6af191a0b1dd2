// This file waits for changes, and follows the state of one key.

package rasputin

import (
	"cmp"
	"context"
	"iter"
	"time"

	"google.golang.org/grpc/codes"

	changev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/change/v1"
)

const (
	// A node gets at least this long to answer, however short the wait is.
	pollTimeMin = 250 * time.Millisecond
	// The answer of a far node may miss a call that is shorter than this [L-13].
	farPollTime = time.Second
)

const waitOptions = collectionOption | afterOption | maxWaitOption

// WaitResult says how a wait for a change has ended.
type WaitResult struct {
	// Changed says that something may have changed, so read again. It is false only after the time
	// of [WithMaxWait].
	Changed bool
	// Version is what to pass to [After] in order to wait on.
	Version Version
}

// WaitForChange returns when a key has changed. It misses no change and needs no history, but it
// may report one too many. Without [WithMaxWait] it waits until the context ends, and the timeout
// only limits how long it goes on while no node answers. It also takes [InCollection] and [After].
func (c *Client) WaitForChange(ctx context.Context, key string, options ...Option) (
	WaitResult, error) {
	s, err := c.settings(options, "WaitForChange", waitOptions)
	if err := cmp.Or(err, checkKey(key)); err != nil {
		return WaitResult{}, err
	}
	return c.wait(ctx, &s, &changev1.WatchRequest{Collection: s.collection, Key: []byte(key)})
}

// WaitForChangeIn is like [Client.WaitForChange], but for any key of an interval.
func (c *Client) WaitForChangeIn(ctx context.Context, interval Interval, options ...Option) (
	WaitResult, error) {
	s, err := c.settings(options, "WaitForChangeIn", waitOptions)
	if err := cmp.Or(err, interval.check()); err != nil {
		return WaitResult{}, err
	}
	return c.wait(ctx, &s, &changev1.WatchRequest{
		Collection: cmp.Or(interval.Collection, s.collection),
		Key:        []byte(interval.Start), End: []byte(interval.End), ToEnd: interval.End == ""})
}

func (c *Client) wait(ctx context.Context, s *settings, request *changev1.WatchRequest) (
	WaitResult, error) {
	request.After = s.after
	until := time.Now().Add(s.maxWait)
	least, answered := pollTimeMin, false
	for {
		p := s.plan
		p.lane = waitingCalls
		// A second node must get its turn within the timeout.
		p.attemptTimeout = min(p.attemptTimeout, p.timeout/2, c.config.SilenceTimeout)
		short := false
		if s.has(maxWaitOption) {
			wanted := max(time.Until(until), least)
			short = wanted < min(farPollTime, p.attemptTimeout)
			p.attemptTimeout = min(p.attemptTimeout, wanted)
		}
		response, err := c.poll(ctx, p, request, short)
		if err != nil {
			return WaitResult{}, err
		}
		result := WaitResult{Changed: response.GetChanged(), Version: Version(request.After)}
		if result.Changed {
			return result, nil
		}
		if answered = answered || response != nil; !answered {
			least = farPollTime
			continue
		}
		// A node answers a little before the deadline. What is left is too short to ask again.
		deadline, limited := ctx.Deadline()
		if s.has(maxWaitOption) && time.Until(until) < attemptTimeMin {
			c.sleep(ctx, time.Until(until))
			return result, c.ended(ctx)
		} else if limited && time.Until(deadline) < attemptTimeMin {
			c.sleep(ctx, time.Hour)
			return WaitResult{}, c.ended(ctx)
		}
	}
}

// poll asks once, and advances the request. A short call that times out has no response, and is no
// failure of its node.
func (c *Client) poll(ctx context.Context, p plan, request *changev1.WatchRequest, short bool) (
	response *changev1.WatchResponse, err error) {
	err = c.run(ctx, p, func(ctx context.Context, l link) *failure {
		encoded, err := encode(request)
		if err != nil {
			return &failure{err: err.(*Error)}
		}
		response = &changev1.WatchResponse{}
		f := l.invoke(ctx, changev1.ChangeService_Watch_FullMethodName, encoded, response)
		// "From now on" must not begin again after a failure, which could hide a change.
		request.After = max(request.After, response.Version, 1)
		request.History = cmp.Or(response.History, request.History)
		if f != nil && short && f.err.Code == codes.DeadlineExceeded {
			response, f = nil, nil
		}
		return f
	})
	return response, err
}

// Watch gives the present state of a key, and then each newer one that it finds. It skips states
// that are replaced before it looks, so use [Client.Subscribe] to see every change. It takes
// [InCollection].
func (c *Client) Watch(ctx context.Context, key string, options ...Option) iter.Seq2[Entry, error] {
	s, err := c.settings(options, "Watch", collectionOption)
	return iterate(cmp.Or(err, checkKey(key)), func(yield func(Entry) bool) error {
		var shown Version
		var waited WaitResult
		for first := true; ; first = false {
			entry, err := c.get(ctx, &s, key)
			if err != nil {
				return err
			}
			if (first || entry.Version != shown) && !yield(entry) {
				return nil
			}
			shown = entry.Version
			next := s
			next.after = uint64(max(entry.ReadVersion, entry.Version, waited.Version, 1))
			waited, err = c.wait(ctx, &next,
				&changev1.WatchRequest{Collection: s.collection, Key: []byte(key)})
			if err != nil {
				return err
			}
		}
	})
}

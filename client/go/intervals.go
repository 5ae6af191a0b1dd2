// This file counts and deletes the keys of an interval [L-8] [L-43].

package rasputin

import (
	"cmp"
	"context"
	"time"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

// Count returns the number of keys in an interval at one moment. The cluster counts them, and sends
// none. It takes the options of [Client.Scan]. With [WithLimit], it reads at most so many keys
// instead.
func (c *Client) Count(ctx context.Context, interval Interval, options ...Option) (int, error) {
	s, err := c.scanSettings(options, "Count", interval)
	if err != nil {
		return 0, err
	}
	rows, reader := 0, newScanner(&s, interval)
	r := reader.request
	r.CountOnly, r.KeysOnly, r.Reverse = r.Limit == 0, r.Limit != 0, false
	if err := reader.each(ctx, c, s.plan, func(Entry) bool { rows++; return true }); err != nil {
		return 0, err
	}
	return rows + int(reader.counted), nil
}

// DeleteInterval removes the keys of an interval, such as a [Prefix], that were written before the
// call, and returns their number. Later writes survive. It is not atomic: readers see its progress,
// and after an error some keys may be gone. The timeout applies to each of its steps. An interval
// without any bound is refused, such as an empty prefix. With a Start and an empty End, it removes
// all keys from that start on. It takes [InCollection].
func (c *Client) DeleteInterval(ctx context.Context, interval Interval, options ...Option) (
	count int, err error) {
	s, err := c.settings(options, "DeleteInterval", collectionOption)
	if err := cmp.Or(err, interval.check()); err != nil {
		return 0, err
	}
	if interval.Start == "" && interval.End == "" {
		return 0, invalid(`the interval has no bound; to delete all keys, let it start at "\x00"`)
	}
	request := &kvv1.DeleteIntervalRequest{Collection: cmp.Or(interval.Collection, s.collection),
		Start: []byte(interval.Start), End: []byte(interval.End)}
	// The first step removes nothing, so its outcome is never unknown.
	for p := s.plan; ; p.write = true {
		var response kvv1.DeleteIntervalResponse
		request.RequestId = c.ids.begin(1, time.Now())
		err := c.call(ctx, p, kvv1.KvService_DeleteInterval_FullMethodName, request, &response)
		c.ids.end(request.RequestId)
		if failed, ok := err.(*Error); ok && p.write {
			explained := *failed
			explained.Message = "some keys may be gone, so call DeleteInterval again for the rest; " +
				"its last step has failed: " + failed.Message
			return count, &explained
		} else if err != nil {
			return count, err
		}
		count += int(response.Deleted)
		if request.Continuation = response.Continuation; len(request.Continuation) == 0 {
			return count, nil
		}
	}
}

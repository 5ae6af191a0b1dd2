// This file counts and deletes the keys of an interval [L-8].

package rasputin

import (
	"cmp"
	"context"
	"slices"
)

// Count returns the number of keys in an interval at one moment. It reads them without their
// values, and takes the options of [Client.Scan].
func (c *Client) Count(ctx context.Context, interval Interval, options ...Option) (int, error) {
	count := 0
	for _, err := range c.Scan(ctx, interval, append(slices.Clip(options), WithKeysOnly())...) {
		if err != nil {
			return 0, err
		}
		count++
	}
	return count, nil
}

// DeleteInterval removes the keys of an interval, such as a [Prefix], and returns their number. It
// is not atomic: after any error some may be gone, and the call is safe to repeat. The timeout
// applies to each page. An interval without any bound is refused. It takes [InCollection].
func (c *Client) DeleteInterval(ctx context.Context, interval Interval, options ...Option) (
	count int, err error) {
	s, err := c.settings(options, "DeleteInterval", collectionOption)
	if err != nil {
		return 0, err
	}
	if interval.Start == "" && interval.End == "" {
		return 0, invalid(`the interval has no bound; to delete all keys, let it start at "\x00"`)
	}
	where := InCollection(cmp.Or(interval.Collection, s.collection, "default"))
	timeout := WithTimeout(s.plan.timeout)
	var ops []Op
	flush := func() error {
		results, err := c.Batch(ctx, ops, where, timeout)
		for _, result := range results {
			if err = cmp.Or(err, result.Err); result.Delete.Found {
				count++
			}
		}
		ops = ops[:0]
		return err
	}
	for entry, err := range c.Scan(ctx, interval, where, timeout, WithKeysOnly(), WithEachPage()) {
		if ops = append(ops, DeleteOp(entry.Key)); err == nil && len(ops) == pageRowsMax {
			err = flush()
		}
		if err != nil {
			return count, err
		}
	}
	err = flush()
	return count, err
}

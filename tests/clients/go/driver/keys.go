// This file runs the commands on keys, transactions, changes and leases.

package main

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"strconv"
	"sync"
	"time"

	rasputin "rasputin.example/rasputin.git/client/go"
)

// available returns what JSON shows as a value, or as null.
func available(value []byte, is bool) any {
	if !is {
		return nil
	}
	return append([]byte{}, value...)
}

func entryOf(e rasputin.Entry) any {
	if !e.Found {
		return nil
	}
	return object{"key": []byte(e.Key), "value": available(e.Value, !e.ValueOmitted),
		"version": e.Version, "expires": e.Expires, "lease": e.Lease}
}

func setOf(r rasputin.SetResult) any { return object{"version": r.Version, "early": r.Early} }

func casOf(r rasputin.CompareAndSetResult) any {
	return object{"success": r.Success, "found": r.Found, "version": r.Version,
		"value": available(r.Value, r.Found && !r.ValueOmitted), "value_omitted": r.ValueOmitted}
}

func deleteOf(r rasputin.DeleteResult) any {
	return object{"found": r.Found, "version": r.Version, "previous_version": r.PreviousVersion,
		"previous_value": available(r.PreviousValue, r.Found && !r.ValueOmitted),
		"value_omitted":  r.ValueOmitted}
}

func (d *driver) keys(ctx context.Context, c *command) (any, error) {
	switch key := string(c.Key); c.Op {
	case "get":
		entry, err := d.client.Get(ctx, key, c.keyOptions()...)
		return entryOf(entry), err
	case "set":
		result, err := d.client.Set(ctx, key, c.Value, c.keyOptions()...)
		return setOf(result), err
	case "cas":
		result, err := d.client.CompareAndSet(ctx, key, c.Value, c.expectation(), c.keyOptions()...)
		return casOf(result), err
	case "delete":
		result, err := d.client.Delete(ctx, key, c.keyOptions()...)
		return deleteOf(result), err
	case "atomic_add":
		sum, err := d.client.Add(ctx, key, c.Amount, c.keyOptions()...)
		return object{"sum": sum}, err
	case "count":
		count, err := d.client.Count(ctx, c.interval(), c.keyOptions()...)
		return object{"count": count}, err
	case "delete_interval":
		count, err := d.client.DeleteInterval(ctx, c.interval(), c.keyOptions()...)
		return object{"count": count}, err
	case "batch":
		results, err := d.client.Batch(ctx, each(c.Operations, opOf), c.keyOptions()...)
		return answersOf(c.Operations, results), err
	case "pipeline":
		return d.pipeline(ctx, c)
	case "scan":
		return open(d, func(ctx context.Context) iter.Seq2[rasputin.Entry, error] {
			return d.client.Scan(ctx, c.interval(), c.keyOptions()...)
		}, entryOf)
	}
	return nil, errUnknownCommand
}

func opOf(c command) rasputin.Op {
	switch key := string(c.Key); c.Op {
	case "get":
		return rasputin.GetOp(key, c.keyOptions()...)
	case "set":
		return rasputin.SetOp(key, c.Value, c.keyOptions()...)
	case "atomic_add":
		return rasputin.AddOp(key, c.Amount, c.keyOptions()...)
	case "cas":
		return rasputin.CompareAndSetOp(key, c.Value, c.expectation(), c.keyOptions()...)
	}
	return rasputin.DeleteOp(string(c.Key), c.keyOptions()...)
}

func answersOf(operations []command, results []rasputin.OpResult) []object {
	answers := make([]object, len(results))
	for i, r := range results {
		answers[i] = answerOf(object{"get": entryOf(r.Get), "set": setOf(r.Set),
			"cas": casOf(r.CompareAndSet), "delete": deleteOf(r.Delete),
			"atomic_add": object{"sum": r.Sum()}}[operations[i].Op], r.Err)
	}
	return answers
}

func later[T any](future *rasputin.Future[T], convert func(T) any) func() object {
	return func() object {
		result, err := future.Result()
		return answerOf(convert(result), err)
	}
}

func (d *driver) pipeline(ctx context.Context, whole *command) (any, error) {
	p := d.client.Pipeline(flagged(nil, whole.Unordered, rasputin.WithUnordered)...)
	futures := each(whole.Operations, func(c command) func() object {
		key, all := string(c.Key), append(whole.keyOptions(), c.keyOptions()...)
		switch c.Op {
		case "get":
			return later(p.Get(ctx, key, all...), entryOf)
		case "set":
			return later(p.Set(ctx, key, c.Value, all...), setOf)
		case "cas":
			return later(p.CompareAndSet(ctx, key, c.Value, c.expectation(), all...), casOf)
		}
		return later(p.Delete(ctx, key, all...), deleteOf)
	})
	switch {
	case whole.Unread && whole.CloseClient:
		return nil, d.client.Close()
	case whole.Unread:
		return nil, p.Close()
	}
	answers := each(futures, func(wait func() object) object { return wait() })
	return answers, cmp.Or(p.Close(), ctx.Err())
}

var errPlanned = errors.New("the command has asked for this failure")

func (d *driver) transactions(ctx context.Context, c *command) (any, error) {
	switch c.Op {
	case "commit":
		var appended []rasputin.LogAppended
		var repeated bool
		r, err := d.client.Commit(ctx, rasputin.Commit{If: each(c.Comparisons, command.comparison),
			Then: append(each(c.Appends, appendOf), each(c.Operations, opOf)...),
			Else: each(c.Otherwise, opOf)},
			append(c.keyOptions(), rasputin.WithAppended(&appended), rasputin.WithRepeated(&repeated))...)
		ran := c.Otherwise
		if r.Success {
			ran, r.Results = c.Operations, r.Results[len(c.Appends):]
		}
		return object{"success": r.Success, "version": r.Version, "repeated": repeated,
			"failed_comparison": r.FailedComparison, "results": answersOf(ran, r.Results),
			"appended": each(appended, appendedOf)}, err
	case "transaction":
		return d.transaction(ctx, c)
	case "snapshot":
		intervals, at := []rasputin.Interval{c.interval()}, c.At
		if c.At = nil; at != nil {
			return object{"version": at},
				d.client.ProlongSnapshot(ctx, *at, intervals, c.keyOptions()...)
		}
		version, err := d.client.Snapshot(ctx, intervals, c.keyOptions()...)
		return object{"version": version}, err
	}
	return nil, errUnknownCommand
}

func appendOf(c command) rasputin.Op {
	var place []rasputin.Option
	if c.Partition != nil {
		place = append(place, rasputin.InPartition(*c.Partition))
	}
	return rasputin.AppendOp(c.Collection, string(c.Stream), each(c.Records, record.forLibrary),
		place...)
}

func appendedOf(a rasputin.LogAppended) object {
	return object{"stream": []byte(a.Stream), "partition": a.Partition, "first_offset": a.FirstOffset}
}

func (d *driver) transaction(ctx context.Context, c *command) (any, error) {
	reads, allReads, runs := []any{}, []any{}, 0
	version, err := d.client.Transact(ctx, func(tx *rasputin.Tx) error {
		reads = []any{}
		runs++
		defer func() { allReads = append(allReads, reads...) }()
		for _, s := range c.Steps {
			if err := step(ctx, tx, &s, &reads); err == errPlanned || err != nil && !c.Swallow {
				return err
			}
		}
		return nil
	}, c.keyOptions()...)
	result := object{"runs": runs, "failed": err == errPlanned, "reads": reads,
		"all_reads": allReads, "version": version}
	if err == errPlanned {
		return result, nil
	}
	return result, err
}

func getAtOnce(ctx context.Context, tx *rasputin.Tx, c *command, reads *[]any) error {
	values, errs := make([]any, len(c.Keys)), make([]error, len(c.Keys))
	var group sync.WaitGroup
	for i, key := range c.Keys {
		group.Add(1)
		go func() {
			defer group.Done()
			entry, err := tx.Get(ctx, string(key), c.keyOptions()...)
			values[i], errs[i] = available(entry.Value, entry.Found), err
		}()
	}
	group.Wait()
	err := cmp.Or(errs...)
	if err == nil {
		*reads = append(*reads, values...)
	}
	return err
}

func step(ctx context.Context, tx *rasputin.Tx, c *command, reads *[]any) error {
	switch key := string(c.Key); c.Op {
	case "get":
		entry, err := tx.Get(ctx, key, c.keyOptions()...)
		if err != nil {
			return err
		}
		*reads = append(*reads, available(entry.Value, entry.Found))
	case "get_many":
		keys := each(c.Keys, func(key binary) string { return string(key) })
		entries, err := tx.GetMany(ctx, keys, c.keyOptions()...)
		for _, entry := range entries {
			*reads = append(*reads, available(entry.Value, entry.Found))
		}
		return err
	case "get_at_once":
		return getAtOnce(ctx, tx, c, reads)
	case "scan":
		entries, err := tx.Scan(ctx, c.interval(), c.keyOptions()...)
		if err != nil {
			return err
		}
		*reads = append(*reads, each(entries, entryOf))
	case "sleep":
		time.Sleep(c.WaitMs.duration())
	case "add":
		entry, err := tx.Get(ctx, key, c.keyOptions()...)
		if err != nil {
			return err
		}
		number, _ := strconv.ParseInt(string(entry.Value), 10, 64)
		tx.Set(key, strconv.AppendInt(nil, number+c.Amount, 10), c.keyOptions()...)
	case "set":
		tx.Set(key, c.Value, c.keyOptions()...)
	case "delete":
		tx.Delete(key, c.keyOptions()...)
	case "atomic_add":
		tx.Add(key, c.Amount, c.keyOptions()...)
	case "log_append":
		tx.Append(c.Collection, string(c.Stream), each(c.Records, record.forLibrary),
			optional(nil, c.Partition, rasputin.InPartition)...)
	case "require":
		tx.Require(c.comparison())
	case "log_set_position":
		tx.SetPosition(c.position())
	case "fail":
		return errPlanned
	}
	return nil
}

func (d *driver) changes(ctx context.Context, c *command) (any, error) {
	switch c.Op {
	case "subscribe":
		return open(d, func(ctx context.Context) iter.Seq2[rasputin.ChangeBatch, error] {
			return d.client.Subscribe(ctx, c.interval(),
				optional(c.keyOptions(), c.Subscriber, rasputin.AsSubscriber)...)
		}, func(batch rasputin.ChangeBatch) object {
			d.batches = append(d.batches[max(0, len(d.batches)-99):], batch)
			return object{"complete_to": batch.CompleteTo, "position": batch.Position,
				"changes": each(batch.Changes, changeOf)}
		})
	case "acknowledge":
		return nil, d.batches[len(d.batches)-1-c.Back].Acknowledge(ctx, c.timeout()...)
	case "create_subscriber":
		made, err := d.client.CreateSubscriber(ctx, *c.Subscriber, c.interval(), c.keyOptions()...)
		return subscriberOf(made), err
	case "list_subscribers":
		all, err := d.client.ListSubscribers(ctx, c.keyOptions()...)
		return each(all, subscriberOf), err
	case "remove_subscriber":
		found, err := d.client.RemoveSubscriber(ctx, *c.Subscriber, c.keyOptions()...)
		return object{"found": found}, err
	case "watch":
		return open(d, func(ctx context.Context) iter.Seq2[rasputin.Entry, error] {
			return d.client.Watch(ctx, string(c.Key), c.keyOptions()...)
		}, entryOf)
	case "wait_for_change":
		var r rasputin.WaitResult
		var err error
		if c.Prefix != nil {
			r, err = d.client.WaitForChangeIn(ctx, c.interval(), c.keyOptions()...)
		} else {
			r, err = d.client.WaitForChange(ctx, string(c.Key), c.keyOptions()...)
		}
		return object{"changed": r.Changed, "version": r.Version}, err
	}
	return nil, errUnknownCommand
}

func changeOf(c rasputin.Change) object {
	return object{"key": []byte(c.Key), "value": available(c.Value, !c.Deleted && !c.ValueOmitted),
		"version": c.Version, "deleted": c.Deleted, "expired": c.Expired,
		"transaction": c.Transaction, "previous": entryOf(valueOf(c.Previous))}
}

func subscriberOf(s rasputin.Subscriber) object {
	return object{"subscriber": s.Name, "user": s.User, "start": []byte(s.Interval.Start),
		"end": []byte(s.Interval.End), "complete_to": s.CompleteTo, "lag_ms": s.Lag.Milliseconds()}
}

func isLost(done <-chan struct{}, why func() error, c *command) bool {
	select {
	case <-done:
		return true
	case <-time.After(c.WaitMs.duration()):
		return why() != nil
	}
}

func (d *driver) leases(ctx context.Context, c *command) (any, error) {
	switch c.Op {
	case "lease_grant":
		lease, err := d.client.GrantLease(ctx, c.TTLMs.duration(), c.timeout()...)
		if err != nil {
			return nil, err
		}
		d.lease = lease
		return object{"lease": lease.ID()}, nil
	case "lease_lost":
		return isLost(d.lease.Done(), d.lease.Err, c), nil
	case "lease_revoke":
		return nil, d.lease.Revoke(ctx, c.timeout()...)
	case "lease_abandon":
		return nil, d.lease.Close()
	case "lease_list":
		leases := []object{}
		for lease, err := range d.client.ListLeases(ctx, c.timeout()...) {
			if err != nil {
				return nil, err
			}
			leases = append(leases, object{"lease": lease.ID, "ttl_ms": lease.TTL.Milliseconds()})
		}
		return leases, nil
	case "lease_describe":
		info, err := d.client.DescribeLease(ctx, valueOf(c.Lease), c.timeout()...)
		keys := each(info.Keys, func(k rasputin.LeasedKey) []byte { return []byte(k.Key) })
		return object{"ttl_ms": info.TTL.Milliseconds(),
			"remaining_ms": info.Remaining.Milliseconds(),
			"keys":         keys}, err
	}
	return nil, errUnknownCommand
}

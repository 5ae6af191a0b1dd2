// This file keeps an iterator of the library open between commands.

package main

import (
	"context"
	"errors"
	"iter"
)

type iterator struct {
	next   func() (any, error, bool)
	stop   func()
	cancel context.CancelFunc
}

// open replaces the open iterator. It gives the new one a context that outlives the command.
func open[T, Item any](d *driver, begin func(context.Context) iter.Seq2[T, error],
	convert func(T) Item) (any, error) {
	d.stop()
	ctx, cancel := context.WithCancel(context.Background())
	d.iterator = &iterator{cancel: cancel}
	items := begin(ctx)
	d.iterator.next, d.iterator.stop = iter.Pull2(func(yield func(any, error) bool) {
		for item, err := range items {
			if !yield(convert(item), err) {
				return
			}
		}
	})
	return nil, nil
}

func (d *driver) stop() {
	if d.iterator != nil {
		d.iterator.stop() // This leaves the loop, which alone must end its calls.
	}
}

func (i *iterator) take(ctx context.Context, count int) (any, error) {
	defer context.AfterFunc(ctx, i.cancel)()
	items := []any{}
	for len(items) < count {
		item, err, ok := i.next()
		switch {
		case errors.Is(err, context.Canceled):
			return nil, err
		case err != nil:
			return object{"items": items, "ended": true, "error": errorOf(err)}, nil
		case !ok:
			return object{"items": items, "ended": true}, nil
		}
		items = append(items, item)
	}
	return object{"items": items, "ended": false}, nil
}

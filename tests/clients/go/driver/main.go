// The driver lets the suite call the Go library. tests/clients/README.md defines its protocol.
// This file reads commands, and writes answers.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"google.golang.org/genproto/googleapis/rpc/code"

	rasputin "rasputin.example/rasputin.git/client/go"
)

type object = map[string]any

type driver struct {
	client   *rasputin.Client
	iterator *iterator
	observer *observer
	lease    *rasputin.Lease
	lock     *rasputin.Lock
	cache    *rasputin.Cache
	position rasputin.LogPosition   // It is that of the last delivery.
	batches  []rasputin.ChangeBatch // They are the last hundred of a subscription.
}

func main() {
	var d driver
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var c command
		if err := input.Decode(&c); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			log.Fatal(err)
		}
		if err := output.Encode(d.answer(&c)); err != nil {
			log.Fatal(err)
		}
	}
	d.disconnect()
}

func (d *driver) answer(c *command) object {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if c.CancelAfterMs != nil {
		defer time.AfterFunc(c.CancelAfterMs.duration(), cancel).Stop()
	}
	return answerOf(d.run(ctx, c))
}

func answerOf(result any, err error) object {
	switch {
	case err == nil:
		return object{"ok": result}
	case errors.Is(err, context.Canceled):
		return object{"cancelled": true}
	}
	return object{"error": errorOf(err)}
}

func errorOf(err error) object {
	var e *rasputin.Error
	if !errors.As(err, &e) {
		log.Fatalf("the error is not the library's: %v", err)
	}
	var reason any
	if e.Reason != "" {
		reason = e.Reason
	}
	return object{"code": code.Code(e.Code).String(), "reason": reason, "message": e.Message,
		"outcome_unknown": errors.Is(err, rasputin.ErrOutcomeUnknown),
		"oldest_version":  e.OldestVersion, "oldest_offset": e.OldestOffset,
		"end_offset": e.EndOffset, "conflict": conflictOf(e.Conflict)}
}

func conflictOf(conflict *rasputin.ConflictKey) any {
	if conflict == nil {
		return nil
	}
	fields := object{"collection": conflict.Collection, "key": []byte(conflict.Key), "end": nil}
	if conflict.IsInterval {
		fields["end"] = []byte(conflict.End)
	}
	return fields
}

var errUnknownCommand = errors.New("unknown command")

func (d *driver) run(ctx context.Context, c *command) (any, error) {
	// The compiler refuses stray arguments, and a call that lacks its partition.
	if c.Stray != "" || c.Partition == nil &&
		slices.Contains([]string{"log_trim", "log_claim", "log_release"}, c.Op) {
		return object{"not_applicable": true}, nil
	}
	for _, topic := range []func(context.Context, *command) (any, error){
		d.session, d.keys, d.transactions, d.changes, d.leases, d.logs, d.groups, d.objects,
		d.timeSeries, d.locks, d.caches, d.workers, d.catalog,
	} {
		if result, err := topic(ctx, c); err != errUnknownCommand {
			return result, err
		}
	}
	panic("unknown command " + c.Op)
}

func (d *driver) session(ctx context.Context, c *command) (any, error) {
	switch c.Op {
	case "hello":
		return object{"runtime": runtimeVersions(), "fork": "none"}, nil
	case "connect":
		d.disconnect()
		config := rasputin.Config{Endpoints: c.Endpoints,
			Timeout: c.TimeoutMs.duration(), AttemptTimeout: c.AttemptTimeoutMs.duration(),
			SilenceTimeout: c.SilenceTimeoutMs.duration(), CertsDir: c.CertsDir,
			TokenFile: c.TokenFile, DisableRouting: !c.Routing && !c.UsualRouting}
		further := rasputin.ClientOptions{Tag: c.Tag, ForceRouting: c.Routing}
		if d.observer = new(observer); c.Observed {
			d.observer.attach(&further)
		}
		client, err := rasputin.NewWithOptions(config, further)
		d.client = client
		return nil, err
	case "close":
		return nil, d.client.Close()
	case "next":
		return d.iterator.take(ctx, c.Count)
	case "stop":
		d.stop()
		return nil, nil
	case "logged":
		return d.observer.logged(), nil
	case "parallel":
		answers := make([]object, len(c.Commands))
		var all sync.WaitGroup
		for i := range c.Commands {
			all.Add(1)
			go func() {
				defer all.Done()
				answers[i] = d.answer(&c.Commands[i])
			}()
		}
		all.Wait()
		return answers, nil
	}
	return nil, errUnknownCommand
}

func (d *driver) disconnect() {
	d.stop()
	if d.client != nil {
		d.client.Close()
	}
}

func runtimeVersions() string {
	versions := map[string]string{}
	info, _ := debug.ReadBuildInfo()
	for _, module := range info.Deps {
		versions[module.Path] = cmp.Or(module.Replace, module).Version
	}
	return "grpc-go " + versions["google.golang.org/grpc"] +
		", protobuf " + versions["google.golang.org/protobuf"]
}

func each[From, To any](all []From, convert func(From) To) []To {
	converted := make([]To, len(all))
	for i, one := range all {
		converted[i] = convert(one)
	}
	return converted
}

// An outside judge of linearizability: drives real servers through ordinary gRPC clients and has
// porcupine judge what they answered; see ../README.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	exitViolation = 1
	exitUsage     = 2
	exitWeak      = 3 // No violation, but too little of what it is for.
	judges        = 2
	changesAtOnce = 3
	// A run that is told to kill servers says little if there were fewer than one for so many.
	operationsPerKillMax = 50_000
	splitTimeout         = 60 * time.Second
)

type options struct {
	binary     string
	folder     string
	operations int64
	nodes      int
	slots      int
	killEvery  time.Duration
	seed       int64
}

func parse() (options, error) {
	var chosen options
	flag.StringVar(&chosen.binary, "rasputind", "bazel-bin/server/rasputind", "the `program` under test")
	flag.StringVar(&chosen.folder, "folder", "",
		"`folder` for the servers' files and for what explains a violation; empty: a new one in "+
			"the usual place, removed if all is well")
	flag.Int64Var(&chosen.operations, "operations", 10_000, "at least so many operations are judged")
	flag.IntVar(&chosen.nodes, "nodes", 3, "so many servers")
	flag.IntVar(&chosen.slots, "slots", 6, "so many histories at a time, with four clients each")
	flag.DurationVar(&chosen.killEvery, "kill-every", 3*time.Second,
		"a server is killed so long after the last one was ready again; 0: none is")
	flag.Int64Var(&chosen.seed, "seed", 1, "of what clients and faults choose; runs still differ")
	flag.Parse()
	if flag.NArg() > 0 || chosen.operations < 1 || chosen.nodes < 1 || chosen.slots < 1 ||
		chosen.slots > 1000 || chosen.killEvery < 0 {
		return chosen, fmt.Errorf("expected flags with positive numbers, at most 1000 slots; see --help")
	}
	if _, err := os.Stat(chosen.binary); err != nil {
		return chosen, fmt.Errorf("no program under test: %w; build //server:rasputind, or give "+
			"--rasputind", err)
	}
	return chosen, nil
}

// tally is what all histories came to.
type tally struct {
	histories, operations, unknown, wideScans, violations, undecided, wrong atomic.Int64
}

func (t *tally) add(done *history, folder string) {
	t.histories.Add(1)
	t.operations.Add(int64(len(done.operations)))
	for _, operation := range done.operations {
		in := operation.Input.(input)
		if operation.Output.(output).unknown {
			t.unknown.Add(1)
		}
		if in.kind == operationScan && in.end-in.first > 1 {
			t.wideScans.Add(1)
		}
	}
	name := fmt.Sprintf("slot%d-history%d", done.layout.slot, done.layout.history)
	for _, wrong := range done.wrong {
		t.wrong.Add(1)
		fmt.Printf("%s: %s\n", name, wrong)
	}
	switch judge(done.operations, folder, name) {
	case violation:
		t.violations.Add(1)
		fmt.Printf("%s is not linearizable: see %s\n", name, filepath.Join(folder, name+".html"))
	case undecided:
		t.undecided.Add(1)
		fmt.Printf("%s of %d operations is undecided\n", name, len(done.operations))
	}
}

// drive runs histories in all slots until enough operations were recorded.
func drive(until context.Context, chosen options, servers *cluster, judged *tally) {
	done := make(chan *history, judges)
	var recorded atomic.Int64
	var driving, judging sync.WaitGroup
	for i := 0; i < judges; i++ {
		judging.Add(1)
		go func() {
			defer judging.Done()
			for one := range done {
				judged.add(one, chosen.folder)
			}
		}()
	}
	for slot := 0; slot < chosen.slots; slot++ {
		driving.Add(1)
		go func(slot int) {
			defer driving.Done()
			for i := 0; until.Err() == nil && recorded.Load() < chosen.operations; i++ {
				one := &history{layout: layout{slot: slot, history: i}, servers: servers}
				one.run(until, chosen.seed+int64(i*chosen.slots+slot))
				one.clean()
				recorded.Add(int64(len(one.operations)))
				done <- one
			}
		}(slot)
	}
	driving.Wait()
	close(done)
	judging.Wait()
}

func run(chosen options) (int, error) {
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	servers, err := newCluster(chosen.binary, chosen.folder, chosen.nodes)
	if err != nil {
		return exitViolation, err
	}
	defer servers.stop()
	faults := &nemesis{servers: servers, slots: chosen.slots}
	deadline, cancel := context.WithTimeout(interrupted, splitTimeout)
	defer cancel()
	if err := faults.splitAll(deadline); err != nil {
		return exitViolation, err
	}

	until, end := context.WithCancel(interrupted)
	defer end()
	var running sync.WaitGroup
	var died error
	for i := int64(0); i < changesAtOnce; i++ {
		running.Add(1)
		go func(seed int64) {
			defer running.Done()
			faults.change(until, seed)
		}(chosen.seed*changesAtOnce + i)
	}
	running.Add(1)
	go func() {
		defer running.Done()
		if chosen.killEvery == 0 {
			return
		}
		if died = faults.kill(until, chosen.seed, chosen.killEvery); died != nil {
			end()
		}
	}()
	var judged tally
	started := time.Now()
	drive(until, chosen, servers, &judged)
	end()
	running.Wait()
	fmt.Printf("porcupine: %d operations in %d histories, %d responses of scans over several keys, "+
		"%d of unknown outcome\n", judged.operations.Load(), judged.histories.Load(),
		judged.wideScans.Load(), judged.unknown.Load())
	fmt.Printf("  %d kills, %d splits, %d merges, %d transfers; %.0f s\n", faults.kills.Load(),
		faults.splits.Load(), faults.merges.Load(), faults.transfers.Load(),
		time.Since(started).Seconds())
	fmt.Printf("  %d histories not linearizable, %d undecided, %d wrong answers\n",
		judged.violations.Load(), judged.undecided.Load(), judged.wrong.Load())
	if died == nil {
		died = servers.stop()
	}
	switch {
	case died != nil || judged.violations.Load() > 0 || judged.wrong.Load() > 0:
		return exitViolation, died
	case interrupted.Err() != nil:
		return exitWeak, fmt.Errorf("interrupted")
	case judged.undecided.Load() > 0:
		return exitWeak, nil
	case chosen.killEvery > 0 && faults.kills.Load() < chosen.operations/operationsPerKillMax:
		return exitWeak, fmt.Errorf("too few kills to say much: choose a shorter --kill-every")
	}
	return 0, os.RemoveAll(servers.folder)
}

func main() {
	chosen, err := parse()
	if err != nil {
		fmt.Fprintln(os.Stderr, "porcupine:", err)
		os.Exit(exitUsage)
	}
	keep := chosen.folder != ""
	if keep {
		err = os.MkdirAll(chosen.folder, 0o755)
	} else {
		chosen.folder, err = os.MkdirTemp("", "rasputin-porcupine-")
	}
	code := exitUsage
	if err == nil {
		code, err = run(chosen)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, strings.TrimSpace("porcupine: "+err.Error()))
	}
	if code == 0 && !keep {
		os.RemoveAll(chosen.folder)
	} else if code != 0 && code != exitUsage {
		fmt.Println("what explains it, and the files of the servers, are in", chosen.folder)
	}
	os.Exit(code)
}

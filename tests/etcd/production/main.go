// This judge gives etcd and Rasputin the sizes, bursts, credentials and jobs of a production
// cluster. Each case gets new servers, and reports the peak memory of the largest one.
//
// The exit code is 0 if Rasputin passes each case within its memory, and 1 otherwise.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"
	"time"
)

var (
	cases     = flag.String("cases", "", "run only the cases whose names match this pattern")
	sides     = flag.String("sides", "", "run only the side whose name matches this pattern")
	nodes     = flag.Int("nodes", 3, "how many servers a cluster has")
	percent   = flag.Int("percent", 100, "scales the sizes down")
	patience  = flag.Duration("patience", 10*time.Minute, "the time for one case on one side")
	folder    = flag.String("folder", os.TempDir(), "where the servers' temporary folders are made")
	programs  = flag.String("programs", "", "the folder with server/rasputind and client/rasputin")
	etcd      = flag.String("etcd", "", "etcd's server")
	etcdctl   = flag.String("etcdctl", "", "etcd's command line")
	etcdutl   = flag.String("etcdutl", "", "etcd's tool for files")
	allCases  = append(sizeCases, operatorCases...)
	sideNames = []string{"etcd", "Rasputin"}
)

// A trial is one case. Its function returns the figures to show, and ends through must or expect.
type trial struct {
	name     string
	settings settings
	run      func(ctx context.Context, c *cluster) string
}

type failure string

func expect(holds bool, format string, arguments ...any) {
	if !holds {
		panic(failure(fmt.Sprintf(format, arguments...)))
	}
}

func check(err error) { expect(err == nil, "%v", err) }

func must[T any](value T, err error) T {
	check(err)
	return value
}

// attempt returns the failure of a function, or an empty text.
func attempt(work func()) (text string) {
	defer func() {
		switch reason := recover().(type) {
		case nil:
		case failure:
			text = string(reason)
		default:
			panic(reason)
		}
	}()
	work()
	return ""
}

func scaled(count int) int { return max(1, count**percent/100) }

func seconds(since time.Time) string { return fmt.Sprintf("%.1f s", time.Since(since).Seconds()) }

func judge(one trial, side string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	c := newCluster(side == "Rasputin", one.settings)
	defer c.remove()
	var figures string
	reason := attempt(func() {
		c.found(ctx)
		figures = one.run(ctx, c)
		c.expectAlive()
		expect(!c.ours || c.peakBytes() <= c.memoryBytes(), "%s, but beyond its memory", figures)
	})
	verdict := "passed"
	if reason != "" {
		verdict, figures = "FAILED", reason
	}
	fmt.Printf("%-22s %-8s %s, peak %d MiB: %s\n", one.name, side, verdict, c.peakBytes()>>20, figures)
	return reason == ""
}

func main() {
	flag.Parse()
	passed, failed := map[string]int{}, map[string]int{}
	for _, one := range allCases {
		for _, side := range sideNames {
			if !regexp.MustCompile(*cases).MatchString(one.name) ||
				!regexp.MustCompile(*sides).MatchString(side) {
				continue
			}
			if judge(one, side) {
				passed[side]++
			} else {
				failed[side]++
			}
		}
	}
	fmt.Printf("production at %d%% on %d nodes: etcd %d passed, %d failed; Rasputin %d passed, %d failed\n",
		*percent, *nodes, passed["etcd"], failed["etcd"], passed["Rasputin"], failed["Rasputin"])
	if failed["Rasputin"] != 0 || passed["Rasputin"] == 0 {
		os.Exit(1)
	}
}

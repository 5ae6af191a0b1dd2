// This judge runs the same commands of etcdctl against both servers, and compares what they print.

package main

import (
	"bufio"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"
)

type command struct {
	words string // They are divided at blanks, and "~" stands for a blank within one.
	input string
	fails bool // etcd's exit code is checked too, so that a mistyped command cannot pass.
	// The commands of `meanwhile` run after so many lines, while this one goes on.
	linesBefore int
	meanwhile   []command
	// If this is set, the command is interrupted after so many lines in all.
	lines int
	// What this matches is the server's own, and is left out. `allows` is the reason, if any.
	own    string
	allows allowance
}

const transaction = "value(\"fruit/a\") = \"apricot\"\nmod(\"fruit/b\") > \"0\"\n\n" +
	"put won yes\nget fruit/ --prefix\ndel fruit/b\n\nput won no\nget won\n\n"

var session = []command{
	{words: "put fruit/a apple"},
	{words: "put fruit/b banana"},
	{words: "put fruit/c", input: "cherry"},
	{words: "put fruit/a apricot --prev-kv"},
	{words: "put missing --ignore-value", fails: true},
	{words: "get fruit/a"},
	{words: "get fruit/a --rev=2 --print-value-only"},
	{words: "get fruit/a --rev=99", fails: true},
	{words: "get fruit/ --prefix --limit=2 -w json"},
	{words: "get fruit/b --from-key --keys-only --consistency=s"},
	{words: "get fruit/a fruit/z --sort-by=MODIFY --order=DESCEND"},
	{words: "txn", input: transaction},
	{words: "txn", input: transaction},
	{words: "del fruit/c --prev-kv"},
	{words: "del missing"},
	{words: "watch fruit/ --prefix --rev=5 --prev-kv", linesBefore: 15, lines: 18,
		meanwhile: []command{{words: "put fruit/d date"}}},
	{words: "lease grant 600"},
	{words: "put held yes --lease=LEASE"},
	{words: "lease timetolive LEASE --keys", own: `remaining\((59|60|61)\ds\)`, allows: longerLease},
	{words: "lease list"},
	{words: "lease keep-alive --once LEASE"},
	{words: "lease keep-alive LEASE", lines: 1},
	{words: "lease revoke LEASE"},
	{words: "lease revoke LEASE", fails: true},
	{words: "lease timetolive LEASE"},
	{words: "lease keep-alive --once LEASE", fails: true},
	{words: "get held"},
	{words: "lock job", linesBefore: 2, lines: 2, own: `job/[0-9a-f]+`,
		meanwhile: []command{{words: "get job/ --prefix --keys-only", own: `job/[0-9a-f]+`}}},
	// The holder ends only when a second key shows that the other command waits.
	{words: "lock job -- sh -c echo~first;until~[~$($0~--endpoints=ENDPOINT~get~job/~--prefix~" +
		"--keys-only|grep~-c~job)~=~2~];do~sleep~0.1;done ETCDCTL", linesBefore: 1,
		meanwhile: []command{{words: "lock job echo second"}}},
	{words: "elect chief anna", linesBefore: 2, lines: 2, own: `chief/[0-9a-f]+`,
		meanwhile: []command{{words: "elect --listen chief", lines: 2, own: `chief/[0-9a-f]+`}}},
	{words: "get ~ --from-key -w json"},
	{words: "compact 5"},
	{words: "compact 6 --physical"},
	{words: "compact 6", fails: true},
	{words: "get fruit/a --rev=5", fails: true},
	{words: "watch fruit/a --rev=2", fails: true},
	{words: "member list", own: `^[0-9a-f]+, |\S+, \S+://127.0.0.1:\d+`},
	{words: "endpoint status", allows: ownStatus,
		own: `[0-9a-f]+, 3\.7\.\d|[\d.]+ .?i?B|\d+%|\d+, \d+, \d+`},
	{words: "endpoint health", own: `took = \S+`},
	{words: "alarm list"},
	{words: "alarm disarm"},
	{words: "defrag", own: `took \S+`},
	{words: "del ~ --from-key -w json"},
	{words: "user add root:secret"},
	{words: "user add anna --interactive=false", input: "hers\n"},
	{words: "role add fruit"},
	{words: "role grant-permission fruit readwrite fruit/ --prefix"},
	{words: "user grant-role anna fruit"},
	{words: "auth enable"},
	{words: "auth status"},
	{words: "get fruit/a", fails: true},
	{words: "--user=anna:wrong get fruit/a", fails: true},
	{words: "--user=anna:hers put fruit/a apple"},
	{words: "--user=anna:hers put other apple", fails: true},
	{words: "--user=anna:hers user get anna --detail"},
	{words: "--user=root:secret auth disable"},
}

var (
	grantedLease = regexp.MustCompile(`lease ([0-9a-f]{16}) granted`)
	// These are the client's log, and the fields of a header that name the server.
	sessionNoise = regexp.MustCompile(`(?m)^\{"level":.*\n|"(cluster_id|member_id|raft_term)":\d+`)
)

type printed struct {
	command
	text   string
	failed bool
}

type terminal struct {
	address string
	lease   string
	printed []printed
}

func (t *terminal) run(c command) {
	names := strings.NewReplacer(
		"~", " ", "LEASE", t.lease, "ENDPOINT", t.address, "ETCDCTL", *etcdctl)
	arguments := []string{"--endpoints=" + t.address}
	for _, word := range strings.Fields(c.words) {
		arguments = append(arguments, names.Replace(word))
	}
	text, code := t.execute(c, arguments)
	if granted := grantedLease.FindStringSubmatch(text); granted != nil {
		t.lease = granted[1]
	}
	text = strings.ReplaceAll(sessionNoise.ReplaceAllString(text, ""), t.address, "ENDPOINT")
	if t.lease != "" {
		text = strings.ReplaceAll(text, t.lease, "LEASE")
	}
	// A command that the interruption has ended has the code -1.
	failed := code != 0 && (code != -1 || c.lines == 0)
	t.printed = append(t.printed, printed{c, fmt.Sprintf("%sexit code %d", text, code), failed})
}

// execute returns the output, then the errors, and the exit code.
func (t *terminal) execute(c command, arguments []string) (string, int) {
	var text, complaints strings.Builder
	process := child(*etcdctl, arguments...)
	process.Stdin, process.Stderr = strings.NewReader(c.input), &complaints
	// A command of `lock` may have children, which end with their group.
	process.SysProcAttr.Setpgid = true
	output, err := process.StdoutPipe()
	if err == nil {
		err = process.Start()
	}
	if err != nil {
		return err.Error(), 127
	}
	timer := time.AfterFunc(patience, func() {
		_ = syscall.Kill(-process.Process.Pid, syscall.SIGKILL)
	})
	pending := c.meanwhile
	runPending := func() {
		for _, other := range pending {
			t.run(other)
		}
		pending = nil
	}
	for count, lines := 1, bufio.NewScanner(output); lines.Scan(); count++ {
		text.WriteString(lines.Text() + "\n")
		if count == c.linesBefore {
			runPending()
		}
		if count == c.lines {
			// A job in the background ignores SIGINT. The exit code shows what came of the signal.
			_ = process.Process.Signal(syscall.SIGTERM)
		}
	}
	_ = process.Wait()
	runPending() // Both sessions keep the same commands, even if this one printed too little.
	if !timer.Stop() {
		return text.String() + complaints.String() + "(it did not end)\n", 124
	}
	return text.String() + complaints.String(), process.ProcessState.ExitCode()
}

func judgeEtcdctl(found *verdict) error {
	servers, err := startPair()
	if err != nil {
		return err
	}
	defer servers.stop()
	var terminals [2]terminal
	var running sync.WaitGroup
	for side, one := range servers.both() {
		terminals[side].address = one.address
		running.Go(func() {
			for _, c := range session {
				terminals[side].run(c)
			}
		})
	}
	running.Wait()
	for i, theirs := range terminals[0].printed {
		ours := terminals[1].printed[i]
		if theirs.failed != theirs.fails {
			err = errors.Join(err, fmt.Errorf("with etcd, `%s` printed: %s", theirs.words, theirs.text))
		}
		own := regexp.MustCompile(theirs.own)
		if own.ReplaceAllString(theirs.text, "") != own.ReplaceAllString(ours.text, "") {
			found.differ("etcdctl "+theirs.words, theirs.input, theirs.text, ours.text)
		} else if theirs.text != ours.text && theirs.allows != "" {
			found.accepted[theirs.allows]++
		}
	}
	found.summarize(len(terminals[0].printed), "commands of etcdctl")
	return err
}

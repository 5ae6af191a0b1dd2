// This file moves the leaders of a collection, splits its ranges, and has its cells rolled up.

package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	unrolledLevels = "10s:0:1,5m:0:2,1h:0:4"
	defaultLevels  = "10s:6h:1,5m:7d:2,1h:400d:4"

	splitsInDelivery = 2
	// A range's leader looks for due cells every second.
	rollUpPatience = 2500 * time.Millisecond
)

func command(words ...string) ([]byte, error) {
	flags := []string{"--endpoints=" + *endpoints, "--output=json", "--timeout=60s"}
	output, err := exec.Command(*program, append(flags, words...)...).Output()
	if failure, ok := err.(*exec.ExitError); ok {
		err = fmt.Errorf("rasputin %v: %s", words, failure.Stderr)
	}
	return output, err
}

// firstLevels returns the levels with which a collection begins.
func firstLevels() string {
	if has("roll-ups") {
		return unrolledLevels
	}
	return defaultLevels
}

// update changes options of the collection. Shorter times to keep begin a roll-up.
func (c *collection) update(flags ...string) {
	if !*control && has("roll-ups") {
		must(command(append([]string{"collection", "update", c.name, "--yes"}, flags...)...))
	}
}

// addSplitKey lets a range begin at the series that begin with this metric and these texts.
func (c *collection) addSplitKey(texts ...string) {
	if !strings.Contains(strings.Join(texts, ""), "\x00") {
		c.splitKeys = append(c.splitKeys, strings.Join(texts, "\x00\x01")+"\x00\x01")
	}
}

func (c *collection) split(d dice) bool {
	key := hex.EncodeToString([]byte(pick(d, c.splitKeys...)))
	before := len(c.ranges())
	_, err := command("range", "split", "--hex", key, "--collection", c.name)
	return err == nil && len(c.ranges()) > before
}

type listedRange struct {
	ID     int `json:"range_id"`
	Leader int `json:"leader_store_id"`
}

func (c *collection) ranges() (all []listedRange) {
	check(json.Unmarshal(must(command("range", "ls", "--collection", c.name)), &all))
	return all
}

// The stores of a new cluster have the ids from 1 on.
func (c *collection) move(d dice) bool {
	one := pick(d, c.ranges()...)
	store := (one.Leader+d.IntN(len(c.nodes)-1))%len(c.nodes) + 1
	_, err := command("lease", "transfer", fmt.Sprint(one.ID), fmt.Sprint(store))
	return err == nil
}

// shake moves leaders and splits ranges until its result is called. The cluster may refuse either,
// so only those that have happened are counted.
func (c *collection) shake(v *verdict, d dice) (calm func()) {
	stop, stopped := make(chan struct{}), make(chan struct{})
	moves, splits := 0, 0
	go func() {
		defer close(stopped)
		for !*control {
			if has("splits") && len(c.splitKeys) > 0 && splits < splitsInDelivery && d.oneIn(2) &&
				c.split(d) {
				splits++
			}
			if has("moves") && c.move(d) {
				moves++
			}
			select {
			case <-stop:
				return
			case <-time.After(time.Duration(d.IntN(40)) * time.Millisecond):
			}
		}
	}()
	return func() {
		close(stop)
		<-stopped
		v.moves, v.splits = v.moves+moves, v.splits+splits
	}
}

var rolledUpLine = regexp.MustCompile(`(?m)^rasputin_timeseries_cells_rolled_up_total\S* (\S+)$`)

func cellsRolledUp() (cells int) {
	for address := range strings.SplitSeq(*httpAddresses, ",") {
		client := http.Client{Timeout: patience, Transport: direct}
		response := must(client.Get("http://" + address + "/metrics/all"))
		page := string(must(io.ReadAll(response.Body)))
		response.Body.Close()
		for _, found := range rolledUpLine.FindAllStringSubmatch(page, -1) {
			cells += int(must(strconv.ParseFloat(found[1], 64)))
		}
	}
	return cells
}

// awaitRollUps returns once the cluster has stopped rolling cells up.
func awaitRollUps() {
	if *control || !has("roll-ups") {
		return
	}
	for before, now := -1, cellsRolledUp(); now != before; before, now = now, cellsRolledUp() {
		time.Sleep(rollUpPatience)
	}
}

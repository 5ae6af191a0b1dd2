// These tests read the vectors of client/spec, which all libraries share.

package rasputin

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

func vectors[Case any](t *testing.T, name string) []Case {
	t.Helper()
	if _, err := os.Stat("../../ADDRESS"); err != nil {
		t.Skip("the vectors are in Rasputin's repository, but not in the module")
	}
	content, err := os.ReadFile("../spec/vectors/" + name + ".json")
	check(t, err)
	var cases []Case
	check(t, json.Unmarshal(content, &cases))
	if len(cases) == 0 {
		t.Fatal("there are no cases")
	}
	return cases
}

func TestErrorsAreJudgedByTheTable(t *testing.T) {
	rules := map[string]repeatRule{"no": repeatNever, "yes": repeatAlways,
		"overload": repeatFewTimes, "each_endpoint": repeatAtEachEndpoint}
	for _, c := range vectors[struct {
		Name, Repeat string
		Code         uint32
		Reason       *rasputinv1.ErrorReason
		Unknown      bool
		MoveOn       bool `json:"move_on"`
	}](t, "errors") {
		err := status.Error(codes.Code(c.Code), "")
		if c.Reason != nil {
			err = refusal(codes.Code(c.Code), *c.Reason)
		}
		want := verdict{repeat: rules[c.Repeat], unknown: c.Unknown, moveOn: c.MoveOn}
		if got := failureOf(err).verdict; got != want {
			t.Errorf("%s: got %+v, want %+v", c.Name, got, want)
		}
	}
}

func TestWaitsStayWithinTheirBounds(t *testing.T) {
	for _, c := range vectors[struct {
		Waits  int
		Advice uint64    `json:"retry_after_ms"`
		Left   uint64    `json:"left_ms"`
		Bounds []float64 `json:"wait_ms"`
	}](t, "waits") {
		for range 200 {
			wait, ok := waitBeforeRepeat(c.Waits, waitMax, durationOf(c.Advice), durationOf(c.Left))
			ms := float64(wait) / float64(time.Millisecond)
			if ok != (c.Bounds != nil) || ok && (ms < c.Bounds[0] || ms > c.Bounds[1]) {
				t.Fatalf("%+v: got %v, %v", c, wait, ok)
			}
		}
	}
}

func TestRequestIDsFollowTheirSteps(t *testing.T) {
	for _, c := range vectors[struct {
		Name  string
		Steps []struct {
			Begin      int
			AtMs       int64 `json:"at_ms"`
			End        *int
			Sequence   uint64
			AckedBelow uint64 `json:"acked_below"`
			IDsBefore  int    `json:"ids_before"`
		}
	}](t, "request_ids") {
		var ids requestIDs
		var drawn []uint64
		begun := map[int]*typev1.RequestId{}
		for i, step := range c.Steps {
			if step.End != nil {
				ids.end(begun[*step.End])
				continue
			}
			id := ids.begin(step.Begin, time.UnixMilli(step.AtMs))
			begun[i] = id
			if !slices.Contains(drawn, id.ClientId) {
				drawn = append(drawn, id.ClientId)
			}
			if id.Sequence != step.Sequence || id.AckedBelow != step.AckedBelow ||
				slices.Index(drawn, id.ClientId) != step.IDsBefore {
				t.Errorf("%s, step %d: got %v of the ids %v", c.Name, i, id, drawn)
			}
		}
	}
}

func TestAStuckWriteCostsOneFurtherIDUntilItEnds(t *testing.T) {
	var ids requestIDs
	stuck := ids.begin(1, time.UnixMilli(1))
	drawn := map[uint64]bool{}
	for i := 0; i < 5000; i++ {
		id := ids.begin(1, time.UnixMilli(1))
		drawn[id.ClientId] = true
		ids.end(id)
	}
	if len(drawn) != 2 {
		t.Errorf("got %d ids, want 2", len(drawn))
	}
	ids.end(stuck)
	if id := ids.begin(1, time.UnixMilli(1)); id.ClientId != stuck.ClientId || id.Sequence != 1025 {
		t.Errorf("got %v after the end of %v", id, stuck)
	}
}

func TestLimitsAreCheckedBeforeSending(t *testing.T) {
	client := connect(t, fakeNode{})
	check(t, client.Close()) // What passes the checks then fails with ErrClosed.
	for _, c := range vectors[struct {
		Key        int `json:"key_bytes"`
		Value      int `json:"value_bytes"`
		Operations int
		Names      []int
	}](t, "limits") {
		key, value := strings.Repeat("k", c.Key), make([]byte, c.Value)
		_, err := client.Set(context.Background(), key, value)
		if c.Operations > 0 {
			ops := slices.Repeat([]Op{SetOp(key, value)}, c.Operations)
			_, err = client.Batch(context.Background(), ops)
		}
		if errors.Is(err, ErrInvalidArgument) != (c.Names != nil) {
			t.Errorf("%+v: got %v", c, err)
		}
		for _, number := range c.Names {
			if !strings.Contains(err.Error(), strconv.Itoa(number)) {
				t.Errorf("%q does not name %d", err, number)
			}
		}
	}
}

func TestKeysHaveTheirEndsChecksumsAndPartitions(t *testing.T) {
	for _, c := range vectors[struct {
		Bytes     string
		PrefixEnd string `json:"prefix_end"`
		CRC32C    uint32
		Partition int
	}](t, "keys") {
		key, err := hex.DecodeString(c.Bytes)
		check(t, err)
		if hex.EncodeToString([]byte(Prefix(string(key)).End)) != c.PrefixEnd ||
			checksum(0, key) != c.CRC32C || PartitionOf(string(key), 7) != c.Partition {
			t.Errorf("%+v does not hold", c)
		}
	}
}

func TestEndpointsAreCompletedOrRefused(t *testing.T) {
	for _, c := range vectors[struct{ Typed, Address string }](t, "endpoints") {
		address, err := parseEndpoint(c.Typed)
		if address != c.Address || errors.Is(err, ErrInvalidArgument) != (c.Address == "") {
			t.Errorf("%q: got %q, %v", c.Typed, address, err)
		}
	}
}

func TestTheVersionIsThatOfTheRepository(t *testing.T) {
	content, err := os.ReadFile("../../VERSION")
	if err != nil {
		t.Skip("the file is in Rasputin's repository, but not in the module")
	}
	if want := strings.TrimSpace(string(content)); LibraryVersion != want {
		t.Errorf("LibraryVersion is %s, but VERSION has %s", LibraryVersion, want)
	}
}

func TestValuesGiveTheirHistogram(t *testing.T) {
	for _, c := range vectors[struct {
		Values []float64
		TimeMs uint64 `json:"time_ms"`
		Exact  string
	}](t, "histograms") {
		var counter valueCounter
		for _, value := range c.Values {
			counter.add(value, c.TimeMs)
		}
		if exact := counter.histogram().Exact; hex.EncodeToString(exact) != c.Exact {
			t.Errorf("%v: got %x", c.Values, exact)
		}
	}
}

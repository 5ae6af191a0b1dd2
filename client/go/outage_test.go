// These tests give outages the times for which the scenarios cannot wait.

package rasputin

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
)

func TestFailuresAreReportedAfterThreeSecondsAndThenEveryThirty(t *testing.T) {
	for _, othersSucceed := range []bool{false, true} {
		var o outage
		var warnings []int
		began := time.Now()
		for second := range 70 {
			if o.fail(began.Add(time.Duration(second)*time.Second), began) > 0 {
				warnings = append(warnings, second)
			}
			if othersSucceed && o.end() {
				t.Error("the answer to another call counts as a recovery")
			}
		}
		if !slices.Equal(warnings, []int{3, 33, 63}) || o.end() == othersSucceed || o.end() {
			t.Errorf("warnings at %v, or a wrong recovery (others: %v)", warnings, othersSucceed)
		}
	}
}

func TestTwoFailuresFarApartAreNoOutage(t *testing.T) {
	var o outage
	first, second := time.Now(), time.Now().Add(time.Hour)
	if o.fail(first, first) > 0 || o.fail(second, second) > 0 {
		t.Error("there was a warning")
	}
}

func TestANodesReasonStaysUntilEachEndpointHasGivenNoConnection(t *testing.T) {
	reason := newError(codes.Unavailable, ReasonNotLeader, "no majority")
	dead := &Error{Code: codes.Unavailable, Reason: ReasonStoreUnreachable, unreached: true}
	var a attempts
	for i, step := range [][2]*Error{{dead, dead}, {reason, reason}, {dead, reason}, {dead, reason},
		{dead, dead}, {dead, dead}} {
		if a.note(step[0], 3); a.last != step[1] {
			t.Errorf("attempt %d leaves %v", i, a.last)
		}
	}
}

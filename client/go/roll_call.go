// This file asks the endpoints for their cluster, and keeps requests back while they differ [L-37].

package rasputin

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"
)

const (
	whoAmI          = "/rasputin.auth.v1.AuthService/WhoAmI"
	questionTimeout = 5 * time.Second
	rollCallGrace   = 500 * time.Millisecond
	// The other endpoints need three round trips more, because their connections are new.
	roundTripsToConnect = 3
	roundIntervalMin    = 50 * time.Millisecond
)

var clusterInRefusal = regexp.MustCompile(`another cluster answers, (\d+)`)

// An answer is what the roll call knows of an endpoint. The mutex of the endpoints guards it.
type answer struct {
	asking    bool
	answered  bool
	clusterID string   // It is empty if the node has told none.
	failed    *failure // It says how the last question has ended.
	ended     time.Time
}

// The mutex of the endpoints guards a rollCall.
type rollCall struct {
	mixed       string // It is the refusal while the endpoints differ.
	open        int
	began       time.Time
	heard       bool // An endpoint has told its cluster in this round.
	othersUntil time.Time
}

func (r *rollCall) awaitsOthers() bool { return r.open > 0 && time.Now().Before(r.othersUntil) }

func (r *rollCall) isCalm() bool { return r.mixed == "" && !r.awaitsOthers() }

// admits reports whether a request may go to the endpoint at once.
func (e *endpoints) admits(node *endpoint) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.all) < 2 || node.answered && e.roll.isCalm()
}

// admit returns nil once a request may go on this established link.
func (e *endpoints) admit(ctx context.Context, l link, limit time.Duration) *failure {
	if e.admits(l.node) {
		return nil
	}
	for since := time.Now(); ; {
		waited := time.Since(since)
		if f, decided := e.judge(l, since, waited >= limit/2); decided {
			return f
		}
		if waited >= limit || ctx.Err() != nil || e.lifetime.Err() != nil {
			return e.unanswered(l.node, "no answer came in time")
		}
		time.Sleep(min(max(waited/4, 200*time.Microsecond), roundIntervalMin))
	}
}

func (e *endpoints) unanswered(node *endpoint, cause string) *failure {
	return &failure{verdict: notServed, err: e.unreachable(node.String() + ": " + cause)}
}

// judge asks the endpoints if that is due. A hurried call waits only for its own one.
func (e *endpoints) judge(l link, since time.Time, hurried bool) (f *failure, decided bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	own, roll := l.node, &e.roll
	doubtful := !own.answered || roll.mixed != ""
	switch {
	case doubtful && !own.asking && own.ended.Before(since):
		if time.Since(roll.began) >= roundIntervalMin && !e.closed {
			e.beginRound(l)
		}
		return nil, false
	case doubtful && own.asking && (!roll.heard || roll.awaitsOthers()),
		roll.awaitsOthers() && !hurried:
		return nil, false
	case roll.mixed != "":
		return &failure{err: newError(codes.FailedPrecondition, ReasonFailedPrecondition, "%s",
			roll.mixed)}, true
	case own.answered:
		return nil, true
	case own.asking:
		return e.unanswered(own, "no answer came in time"), true
	case own.failed.repeat == repeatAtEachEndpoint:
		refusal := *own.failed.err
		return &failure{verdict: notAdmitted, err: &refusal}, true
	}
	return e.unanswered(own, own.failed.err.Message), true
}

// beginRound asks the other endpoints on connections of their own. The caller holds the mutex.
func (e *endpoints) beginRound(own link) {
	e.roll.began, e.roll.heard = time.Now(), false
	own.users.Add(1)
	e.beginQuestion(own)
	for _, node := range e.all {
		if node.asking {
			continue
		}
		ch, err := openChannel(node.address, node.ip, own.credentials.tls, e.dialOptions)
		if err == nil {
			e.beginQuestion(link{channel: ch, node: node, credentials: own.credentials})
		}
	}
}

// beginQuestion takes over the link. The caller holds the mutex.
func (e *endpoints) beginQuestion(l link) {
	l.node.asking = true
	e.roll.open++
	e.lookups.Add(1)
	go func() {
		defer e.lookups.Done()
		cluster, f := l.askForCluster(e.lifetime)
		l.release()
		e.mu.Lock()
		defer e.mu.Unlock()
		now, roll := time.Now(), &e.roll
		roll.open--
		l.node.asking, l.node.failed, l.node.ended = false, f, now
		if f == nil {
			l.node.answered, l.node.clusterID = true, cluster
			e.compare()
		}
		if cluster != "" && !roll.heard {
			roll.heard = true
			roll.othersUntil = now.Add(rollCallGrace + roundTripsToConnect*now.Sub(roll.began))
		}
	}()
}

func (l link) askForCluster(ctx context.Context) (string, *failure) {
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	ctx = metadata.AppendToOutgoingContext(l.outgoing(ctx), "rasputin-cluster", "none")
	err := l.conn.Invoke(ctx, whoAmI, &payload{Message: new(emptypb.Empty)}, new(emptypb.Empty))
	if err == nil {
		return "", nil
	}
	f := failureOf(err)
	if found := clusterInRefusal.FindStringSubmatch(f.err.Message); found != nil {
		return found[1], nil
	}
	if f.err.Code == codes.Unimplemented || f.err.Code == codes.PermissionDenied {
		return "", nil
	}
	return "", f
}

// compare notes whether the endpoints differ. The caller holds the mutex.
func (e *endpoints) compare() {
	var places []string
	clusters := map[string]bool{}
	for _, node := range e.all {
		if node.clusterID != "" {
			places, clusters[node.clusterID] = append(places, node.String()+" to "+node.clusterID), true
		}
	}
	if e.roll.mixed = ""; len(clusters) > 1 {
		e.roll.mixed = fmt.Sprintf("the endpoints lead to different clusters (%s); "+
			"name only nodes of one cluster", strings.Join(places, ", "))
	}
}

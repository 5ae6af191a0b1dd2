// This judge sends the same random requests to both servers, and compares the answers.
//
// A write goes alone, and the reads between two writes go together. If the states of the servers
// have parted, it goes on with two empty ones.

package main

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	pairsMax = 8
	// These count rounds, each of which has a write and some reads.
	roundsPerStream = 400
	roundsPerCrowd  = 5000
	roundsInCrowd   = 12
)

type requestJudge struct {
	*verdict
	*pair
	signaled context.Context
	random   *generator
	sent     int
	events   int
	outcomes map[string]int // Of etcd. They show what the requests have reached.
	parted   bool
}

func judgeRequests(found *verdict) error {
	// After a signal, the judge still removes the servers' files and tells how far it came.
	signaled, release := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer release()
	j := &requestJudge{verdict: found, signaled: signaled, outcomes: map[string]int{}}
	source := rand.New(rand.NewPCG(*seed, 0))
	for pairs := 0; j.goesOn() && pairs < pairsMax; pairs++ {
		var err error
		if j.pair, err = startPair(); err != nil {
			return err
		}
		j.random, j.parted = &generator{Rand: source, revision: 1}, false
		j.run()
		j.stop()
	}
	j.summarize(j.sent, fmt.Sprintf("requests of seed %d and %d events", *seed, j.events))
	printCounts("etcd", j.outcomes)
	return context.Cause(signaled)
}

func (j *requestJudge) goesOn() bool { return j.sent < *requests && j.signaled.Err() == nil }

func (j *requestJudge) run() {
	for rounds, streams := 0, 0; j.goesOn() && !j.parted; streams++ {
		if streams%streamsPerGuard == 1 {
			j.guard()
		}
		watches := j.openWatches()
		for i := 0; i < roundsPerStream && j.goesOn() && !j.parted; i++ {
			if rounds++; rounds%roundsPerCrowd == roundsPerCrowd/4 {
				j.crowd(watches)
			}
			j.round(watches)
		}
		watches.close()
		j.compareStates()
	}
}

func (j *requestJudge) round(watches *watchJudge) {
	watches.step()
	j.write(j.random.write(), watches)
	if j.parted || j.random.oneIn(2) {
		return
	}
	reads := make([]proto.Message, 1+j.random.IntN(12))
	for i := range reads {
		reads[i] = j.random.read()
	}
	j.exchange(reads...)
}

// crowd fills the keyspace for a few rounds, so that answers have several pages.
func (j *requestJudge) crowd(watches *watchJudge) {
	end := crowdKey(crowdKeys)
	watches.create(&pb.WatchCreateRequest{
		Key: []byte(crowdPrefix), RangeEnd: end, PrevKv: true, Fragment: true})
	for first := 0; first < crowdKeys; first += operationsMax {
		txn := &pb.TxnRequest{}
		for i := range operationsMax {
			value := bytes.Repeat([]byte{byte('a' + j.random.IntN(26))}, crowdValueBytes)
			txn.Success = append(txn.Success,
				operation(&pb.PutRequest{Key: crowdKey(first + i), Value: value}))
		}
		j.write(txn, watches)
	}
	j.random.crowded = true
	for range roundsInCrowd {
		j.round(watches)
		j.page(j.random.IntN(crowdKeys), end)
	}
	j.random.crowded = false
	j.write(&pb.DeleteRangeRequest{Key: []byte(crowdPrefix), RangeEnd: end, PrevKv: true}, watches)
	j.write(&pb.PutRequest{Key: []byte("a")}, watches)
	j.write(&pb.CompactionRequest{Revision: j.random.revision, Physical: true}, watches)
}

// page reads the first pages of a list as Kubernetes does.
func (j *requestJudge) page(first int, end []byte) {
	key := crowdKey(first)
	for range 3 {
		answers, _ := j.exchange(
			&pb.RangeRequest{Key: key, RangeEnd: end, Limit: 50, Revision: j.random.revision})
		page, _ := answers[0][0].message.(*pb.RangeResponse)
		if !page.GetMore() {
			return
		}
		key = append(slices.Clone(page.Kvs[len(page.Kvs)-1].Key), 0)
	}
}

func (j *requestJudge) write(request proto.Message, watches *watchJudge) {
	compaction, compacts := request.(*pb.CompactionRequest)
	if compacts {
		watches.settle()
	}
	if j.parted {
		return
	}
	// etcd must not execute what Rasputin refuses. This read fails after all checks of the form.
	if txn, is := request.(*pb.TxnRequest); is && mayChangeKeyTwice(txn) {
		stop := operation(&pb.RangeRequest{Key: []byte("a"), Revision: math.MaxInt64})
		txn.Success = slices.Insert(txn.Success, 0, stop)
		txn.Failure = slices.Insert(txn.Failure, 0, stop)
	}
	answers, agree := j.exchange(request)
	if theirs := answers[0][0]; theirs.err == nil {
		j.random.revision = theirs.message.GetHeader().GetRevision()
		if compacts {
			j.random.compacted = compaction.Revision
		}
	}
	if !agree {
		j.compareStates()
		j.parted = j.parted || compacts || j.ours.user != "" // A user may not see all keys.
	}
}

func (j *requestJudge) compareStates() {
	if !j.parted {
		everything := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
		_, agree := j.exchange(everything, &pb.LeaseLeasesRequest{})
		j.parted = !agree
	}
}

// exchange sends all requests to both servers at once. etcd's answer is the first of each two.
func (j *requestJudge) exchange(all ...proto.Message) (answers [][2]answer, agree bool) {
	answers = make([][2]answer, len(all))
	var calls sync.WaitGroup
	for i, request := range all {
		for side, one := range j.both() {
			calls.Go(func() { answers[i][side] = one.callAndTidy(request) })
		}
	}
	calls.Wait()
	agree = true
	for i, request := range all {
		j.sent++
		j.outcomes[methodOf(request)+": "+answers[i][0].outcome()]++
		agree = j.compare(request, answers[i][0], answers[i][1]) && agree
	}
	return answers, agree
}

// callAndTidy revokes a lease whose id the server has chosen, since no request fits both ids.
func (s *server) callAndTidy(request proto.Message) answer {
	result := s.call(request)
	if grant, is := request.(*pb.LeaseGrantRequest); is && grant.ID == 0 && result.err == nil {
		lease := result.message.(*pb.LeaseGrantResponse)
		if revoked := s.call(&pb.LeaseRevokeRequest{ID: lease.ID}); revoked.err != nil {
			return revoked
		}
		lease.ID = min(lease.ID, 1)
	}
	return result
}

func (j *requestJudge) compare(request proto.Message, theirs, ours answer) bool {
	where := ""
	if theirs.err != nil || ours.err != nil {
		where = j.compareRefusals(request, theirs, ours)
	} else if !proto.Equal(theirs.message, ours.message) {
		where = j.compareMessages(request, theirs, ours)
	}
	if where != "" {
		j.differ(methodOf(request)+": "+where, numbered{j.sent, request}, theirs, ours)
	}
	return where == ""
}

// A numbered request is only formatted if it is printed.
type numbered struct {
	number  int
	request any
}

func (n numbered) String() string { return fmt.Sprintf("#%d %v", n.number, n.request) }

// compareRefusals returns the kind of the difference, or "".
func (j *requestJudge) compareRefusals(request proto.Message, theirs, ours answer) string {
	if name, is := allowedRefusal(request, theirs, ours); is {
		j.accepted[name]++
		return ""
	}
	if theirs.outcome() != ours.outcome() {
		return theirs.outcome() + " against " + ours.outcome()
	}
	txn, _ := request.(*pb.TxnRequest)
	if ours.is(rpctypes.ErrGRPCFutureRev) && mayChangeKeyTwice(txn) {
		return "a key may change twice"
	}
	return ""
}

// compareMessages returns the kind of the difference, or "".
func (j *requestJudge) compareMessages(request proto.Message, theirs, ours answer) string {
	needed := allowed{}
	// etcd sorts each part of such a stream by itself, and so repeats and skips keys.
	if r, is := request.(streamedRange); is && r.SortTarget != pb.RangeRequest_KEY {
		if list := j.theirs.call(r.RangeRequest); !proto.Equal(list.message, theirs.message) {
			needed[sortedStream], theirs = true, list
		}
		if theirs.err != nil {
			return theirs.outcome()
		}
	}
	t, o := proto.Clone(theirs.message), proto.Clone(ours.message)
	needed.reconcile(request, t, o)
	if !proto.Equal(t, o) {
		return firstDifference(t.ProtoReflect(), o.ProtoReflect())
	}
	for name := range needed {
		j.accepted[name]++
	}
	return ""
}

// firstDifference returns the path of the first field in which two unequal messages differ.
func firstDifference(a, b protoreflect.Message) string {
	fields := a.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		x, y, name := a.Get(field), b.Get(field), string(field.Name())
		switch {
		case a.Has(field) == b.Has(field) && x.Equal(y):
			continue
		case field.Message() == nil || a.Has(field) != b.Has(field):
			return name
		case !field.IsList():
			return name + "." + firstDifference(x.Message(), y.Message())
		}
		for k := 0; x.List().Len() == y.List().Len(); k++ {
			if p, q := x.List().Get(k), y.List().Get(k); !p.Equal(q) {
				return name + "." + firstDifference(p.Message(), q.Message())
			}
		}
		return "number of " + name
	}
	return "unknown fields"
}

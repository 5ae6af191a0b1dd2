// This file makes random requests. They depend only on the seed and on etcd's answers.

package main

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const (
	longKeyBytes = 8 << 10
	// A crowd has more keys and bytes than a page of Rasputin and a fragment of a watch.
	crowdPrefix     = "\xfe/"
	crowdKeys       = 20 * operationsMax
	crowdValueBytes = 700
	operationsMax   = 128
	// No lease with this time to live ends during a run.
	longLifeSeconds = 100_000
)

var (
	// Few keys make requests meet. A family has at most 12, which Go's sort keeps in order.
	families = []string{"a", "b", "c", "d"}
	suffixes = []string{"", "\x00", "\x00\x01", "\x01", "/", "/1", "/2", "0", "\xff", "\xff\xff"}
	edgeKeys = []string{"\x00", "\x00\x00", "\xff", "\xff\xff", "compact_rev_key"}
	leaseIDs = []int64{1, 2, 3, 255, 256, 1 << 40, math.MaxInt64, -7}
)

type generator struct {
	*rand.Rand
	revision, compacted int64
	crowded, guarded    bool
	permissionEnds      map[string][]byte
}

func oneOf[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// seldom returns the value once in n times, and otherwise zero.
func seldom[T any](g *generator, n int, value T) (chosen T) {
	if g.oneIn(n) {
		return value
	}
	return chosen
}

func crowdKey(number int) []byte { return fmt.Appendf(nil, "%s%04d", crowdPrefix, number) }

func (g *generator) key() []byte {
	switch {
	case g.oneIn(300):
		return nil
	case g.crowded && g.oneIn(2):
		return crowdKey(g.IntN(crowdKeys))
	case g.oneIn(20):
		return []byte(oneOf(g, edgeKeys...))
	case g.oneIn(3000):
		return bytes.Repeat([]byte("k"), longKeyBytes)
	}
	return []byte(oneOf(g, families...) + oneOf(g, suffixes...))
}

// interval returns more than a single key once in n times.
func (g *generator) interval(n int) (key, end []byte) {
	key = g.key()
	if !g.oneIn(n) {
		return key, nil
	}
	switch g.IntN(8) {
	case 0:
		return []byte{0}, []byte{0}
	case 1:
		return key, []byte{0}
	case 2, 3:
		return g.family()
	}
	// Whether etcd permits an interval that ends before its key depends on the shape of its tree.
	if end = g.key(); bytes.Compare(key, end) > 0 && (!g.oneIn(8) || g.guarded) {
		return end, key
	}
	return key, end
}

func (g *generator) family() (key, end []byte) {
	letter := oneOf(g, families...)[0]
	return []byte{letter}, []byte{letter + 1}
}

func (g *generator) value() []byte {
	if g.oneIn(200) {
		return bytes.Repeat([]byte{byte(g.IntN(256))}, g.IntN(5000))
	}
	return []byte(oneOf(g, "", "\x00", "1", "10", "2", "x", "\xff", fmt.Sprint(g.IntN(1000))))
}

func (g *generator) lease() int64 {
	if g.oneIn(30) {
		return oneOf[int64](g, 0, 99)
	}
	return oneOf(g, leaseIDs...)
}

// anyRevision prefers the edges of the history.
func (g *generator) anyRevision() int64 {
	switch g.IntN(12) {
	case 0:
		return g.compacted + g.Int64N(3) - 1
	case 1:
		return g.revision + g.Int64N(3) - 1
	case 2:
		return oneOf[int64](g, -2, -1, 0, 1, 2, math.MaxInt64, math.MinInt64)
	case 3, 4, 5, 6:
		return g.revision - g.Int64N(min(g.revision, 30))
	}
	return g.compacted + g.Int64N(g.revision-g.compacted+1)
}

func (g *generator) rangeRequest() *pb.RangeRequest {
	r := &pb.RangeRequest{
		Revision: seldom(g, 3, g.anyRevision()), Serializable: g.oneIn(4),
		KeysOnly: g.oneIn(5), CountOnly: g.oneIn(10),
		Limit: seldom(g, 2, oneOf[int64](g, 1, 1, 2, 3, 5, 10, 11, 20, 2100, -1, math.MaxInt64)),
	}
	if r.Key, r.RangeEnd = g.interval(1); g.oneIn(3) {
		r.RangeEnd = nil
	}
	if g.oneIn(3) {
		r.SortOrder = pb.RangeRequest_SortOrder(g.IntN(3) + seldom(g, 100, 3))
		r.SortTarget = pb.RangeRequest_SortTarget(g.IntN(5) + seldom(g, 100, 5))
	}
	if g.oneIn(5) {
		r.MinModRevision = seldom(g, 3, g.anyRevision())
		r.MaxModRevision = seldom(g, 3, g.anyRevision())
		r.MinCreateRevision = seldom(g, 3, g.anyRevision())
		r.MaxCreateRevision = seldom(g, 3, g.anyRevision())
	}
	// This answer does not show which keys are equal, so etcd must keep their order too.
	if r.KeysOnly && r.SortTarget == pb.RangeRequest_VALUE {
		r.Key, r.RangeEnd = g.family()
	}
	return r
}

func (g *generator) put() *pb.PutRequest {
	r := &pb.PutRequest{
		Key: g.key(), PrevKv: g.oneIn(3), IgnoreValue: g.oneIn(15), IgnoreLease: g.oneIn(15)}
	if !r.IgnoreValue || g.oneIn(10) {
		r.Value = g.value()
	}
	if !r.IgnoreLease || g.oneIn(3) {
		r.Lease = seldom(g, 4, g.lease())
	}
	return r
}

func (g *generator) deletion() *pb.DeleteRangeRequest {
	key, end := g.interval(8)
	return &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: g.oneIn(2)}
}

func (g *generator) comparison() *pb.Compare {
	c := &pb.Compare{
		Target: pb.Compare_CompareTarget(g.IntN(5) + seldom(g, 100, 5)),
		Result: pb.Compare_CompareResult(g.IntN(4) + seldom(g, 100, 4))}
	c.Key, c.RangeEnd = g.interval(4)
	operand := c.Target
	if g.oneIn(20) {
		operand = pb.Compare_CompareTarget(g.IntN(6))
	}
	revision := g.anyRevision() - seldom(g, 5, g.revision)
	switch operand {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: g.Int64N(6) - 1}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: seldom(g, 2, revision)}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: revision}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: g.value()}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: seldom(g, 2, g.lease())}
	}
	return c
}

func operation(request proto.Message) *pb.RequestOp {
	op := &pb.RequestOp{}
	switch request := request.(type) {
	case *pb.RangeRequest:
		op.Request = &pb.RequestOp_RequestRange{RequestRange: request}
	case *pb.PutRequest:
		op.Request = &pb.RequestOp_RequestPut{RequestPut: request}
	case *pb.DeleteRangeRequest:
		op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: request}
	case *pb.TxnRequest:
		op.Request = &pb.RequestOp_RequestTxn{RequestTxn: request}
	}
	return op
}

func (g *generator) branch(depth int, writes bool) (operations []*pb.RequestOp) {
	for range g.IntN(5) {
		var request proto.Message
		switch kind := g.IntN(10); {
		case g.oneIn(500): // The operation stays empty.
		case kind == 0 && depth < 4:
			request = g.transaction(depth+1, writes)
		case kind <= 4 || !writes:
			request = g.rangeRequest()
		case kind <= 7:
			request = g.put()
		default:
			request = g.deletion()
		}
		operations = append(operations, operation(request))
	}
	return operations
}

func (g *generator) transaction(depth int, writes bool) *pb.TxnRequest {
	t := &pb.TxnRequest{Success: g.branch(depth, writes), Failure: g.branch(depth, writes)}
	for range g.IntN(3) {
		t.Compare = append(t.Compare, g.comparison())
	}
	if g.oneIn(300) {
		for range operationsMax - g.IntN(8) {
			t.Failure = append(t.Failure, operation(&pb.RangeRequest{Key: []byte("a")}))
		}
	}
	return t
}

func (g *generator) grant() *pb.LeaseGrantRequest {
	r := &pb.LeaseGrantRequest{ID: g.lease(), TTL: longLifeSeconds + g.Int64N(longLifeSeconds)}
	if g.oneIn(10) {
		r.TTL = oneOf[int64](g, 9_000_000_000, 9_000_000_001, math.MaxInt64)
	}
	if g.oneIn(10) { // The judge revokes a lease without an id at once.
		r.ID, r.TTL = 0, oneOf[int64](g, -1, 0, 1, 2, 3, 60)
	}
	return r
}

// write returns a request that may change what others see.
func (g *generator) write() proto.Message {
	switch kind := g.IntN(100); {
	case g.oneIn(5000):
		return &pb.PutRequest{Key: g.key(), Value: make([]byte, 1600<<10)}
	case g.oneIn(200):
		return &pb.CompactionRequest{Revision: g.anyRevision(), Physical: g.oneIn(2)}
	case kind < 42:
		return g.put()
	case kind < 50:
		return g.deletion()
	case kind < 56:
		return g.grant()
	case kind < 57:
		return &pb.LeaseRevokeRequest{ID: g.lease()}
	case kind < 59:
		return &pb.LeaseKeepAliveRequest{ID: g.lease()}
	}
	return g.transaction(1, true)
}

func (g *generator) read() proto.Message {
	switch kind := g.IntN(100); {
	case g.oneIn(2000):
		return &pb.RangeRequest{Key: make([]byte, longKeyBytes+2)}
	case g.oneIn(2000):
		r := &pb.RangeRequest{Key: []byte("a")}
		r.ProtoReflect().SetUnknown(append(protowire.AppendTag(nil, 99, protowire.VarintType), 1))
		return r
	case kind < 70:
		return g.rangeRequest()
	case kind < 85:
		return streamedRange{g.rangeRequest()}
	case kind < 96:
		return g.transaction(1, false)
	case kind < 99:
		return &pb.LeaseTimeToLiveRequest{ID: g.lease(), Keys: !g.oneIn(4)}
	}
	return &pb.LeaseLeasesRequest{}
}

func (g *generator) watch(mayLookBack bool) *pb.WatchCreateRequest {
	r := &pb.WatchCreateRequest{
		PrevKv: g.oneIn(2), Fragment: g.oneIn(4), ProgressNotify: g.oneIn(4),
		WatchId:       seldom(g, 3, oneOf[int64](g, 1, 2, 3, -5, math.MaxInt64)),
		StartRevision: seldom(g, 3, g.revision+1+g.Int64N(20))}
	if r.Key, r.RangeEnd = g.interval(1); g.oneIn(3) {
		r.RangeEnd = nil
	}
	if mayLookBack && g.oneIn(2) {
		r.StartRevision = g.anyRevision()
	}
	for range seldom(g, 3, 1+g.IntN(2)) {
		r.Filters = append(r.Filters, pb.WatchCreateRequest_FilterType(g.IntN(3)))
	}
	return r
}

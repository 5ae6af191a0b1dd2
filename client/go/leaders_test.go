// These tests show that calls go to leaders, and that no leader is needed.

package rasputin

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	adminv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/admin/v1"
	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
)

// A routedNode counts its sets, and remembers the number of the last one.
type routedNode struct {
	sets, sequence atomic.Uint64
	refusal        atomic.Pointer[error]
}

func (n *routedNode) handlers(cluster uint64, leader *atomic.Pointer[string]) fakeNode {
	seen := func(set *kvv1.SetRequest) error {
		n.sets.Add(1)
		n.sequence.Store(set.RequestId.Sequence)
		if err := n.refusal.Load(); err != nil {
			return *err
		}
		return nil
	}
	return fakeNode{
		adminv1.DirectoryService_LookupRange_FullMethodName: unary(
			func(context.Context, *adminv1.LookupRangeRequest) (*adminv1.LookupRangeResponse, error) {
				store := &typev1.StoreDescriptor{StoreId: 2, ClientAddress: *leader.Load()}
				return &adminv1.LookupRangeResponse{Route: &adminv1.RangeRoute{LeaderStoreId: 2},
					Stores: []*typev1.StoreDescriptor{store}, ClusterId: cluster}, nil
			}),
		kvv1.KvService_Set_FullMethodName: unary(
			func(_ context.Context, set *kvv1.SetRequest) (*kvv1.SetResponse, error) {
				return &kvv1.SetResponse{}, seen(set)
			}),
		kvv1.KvService_Pipeline_FullMethodName: func(stream grpc.ServerStream) error {
			return pipelinedUntil(stream, seen)
		},
	}
}

// pipelinedUntil answers one set at a time, and ends the stream with the first error.
func pipelinedUntil(stream grpc.ServerStream, seen func(*kvv1.SetRequest) error) error {
	for {
		var request kvv1.PipelineRequest
		if err := stream.RecvMsg(&request); err != nil {
			return err
		}
		op := request.Operations[0]
		if err := seen(op.GetSet()); err != nil {
			return err
		}
		_ = stream.SendMsg(&kvv1.PipelineResponse{Results: []*kvv1.PipelineResult{
			{Id: op.Id, Result: &kvv1.PipelineResult_Set{Set: &kvv1.SetResponse{}}}}})
	}
}

// routed returns a client whose endpoint belongs to cluster 1, and names another node as leader.
func routed(t *testing.T, leadersCluster uint64) (c *Client, endpoint, leader *routedNode) {
	endpoint, leader = &routedNode{}, &routedNode{}
	var address atomic.Pointer[string]
	address.Store(&connect(t, leader.handlers(leadersCluster, &address)).endpoints.names[0].address)
	c = connect(t, endpoint.handlers(1, &address))
	c.config.ForceRouting = true
	return c, endpoint, leader
}

func TestWritesGoToTheLeaderAndTheirRepeatsToTheEndpoint(t *testing.T) {
	for _, code := range []codes.Code{codes.Unavailable, codes.Unimplemented} {
		for _, inPipeline := range []bool{false, true} {
			c, endpoint, leader := routed(t, 1)
			set := func() { check(t, errorOf(c.Set(background, "k", nil))) }
			if p := c.Pipeline(); inPipeline {
				set = func() { check(t, errorOf(p.Set(background, "k", nil).Result())) }
			}
			eventually(t, "a set at the leader", func() bool { set(); return leader.sets.Load() > 0 })
			err := status.Error(code, "refused")
			leader.refusal.Store(&err)
			set()
			if first, repeat := leader.sequence.Load(), endpoint.sequence.Load(); first != repeat {
				t.Errorf("the number %d was repeated as %d", first, repeat)
			}
			if set(); leader.sets.Load() != 2 {
				t.Errorf("the leader has got %d sets, but failed at the second", leader.sets.Load())
			}
		}
	}
}

func TestAnAddressOfAnotherClusterGetsNoCalls(t *testing.T) {
	c, _, stranger := routed(t, 2)
	eventually(t, "the verdict on the leader", func() bool {
		check(t, errorOf(c.Set(background, "k", nil)))
		c.endpoints.mu.Lock()
		defer c.endpoints.mu.Unlock()
		return len(c.endpoints.leaders) > 0
	})
	check(t, errorOf(c.Set(background, "k", nil)))
	if stranger.sets.Load() > 0 {
		t.Error("a set has gone to another cluster")
	}
}

func TestANewRouteReplacesThoseThatItOverlaps(t *testing.T) {
	var r routes
	now := time.Now()
	for _, fresh := range []route{
		{Interval: Interval{"d", "", ""}, address: "other"},
		{Interval: Interval{"c", "", "g"}, address: "1"},
		{Interval: Interval{"c", "g", "p"}, address: "2"},
		{Interval: Interval{"c", "p", ""}, address: "3"},
		{Interval: Interval{"c", "e", "p"}, address: "4"},
	} {
		r.learn(fresh, now)
	}
	for key, want := range map[string]string{"a": "", "e": "4", "h": "4", "p": "3"} {
		if got, lookUp := r.find("c", key, now); got != want || lookUp != (want == "") {
			t.Errorf("%s has the leader %q, and a lookup is due: %v", key, got, lookUp)
		}
	}
}

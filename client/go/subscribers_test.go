// These tests cover what the shared scenarios cannot see of named subscribers [L-45].

package rasputin

import (
	"context"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	changev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/change/v1"
)

// subscriberNode gives the batches a and b with changes, and c without. The function returns the
// positions that it has got since the former call.
func subscriberNode(t *testing.T, refusal error) (*Client, func() []string) {
	sent := make(chan string, 8)
	c := connect(t, fakeNode{
		changev1.ChangeService_Subscribe_FullMethodName: func(stream grpc.ServerStream) error {
			changes := []*changev1.Change{{Key: []byte("k")}}
			_ = stream.SendMsg(&changev1.SubscribeResponse{Position: "a", Changes: changes})
			_ = stream.SendMsg(&changev1.SubscribeResponse{Position: "b", Changes: changes})
			_ = stream.SendMsg(&changev1.SubscribeResponse{Position: "c"})
			return hang(stream)
		},
		acknowledgeMethod: unary(func(_ context.Context, r *changev1.AcknowledgeRequest) (
			*changev1.AcknowledgeResponse, error) {
			sent <- r.Position
			return &changev1.AcknowledgeResponse{}, refusal
		})})
	return c, func() (positions []string) {
		for len(sent) > 0 {
			positions = append(positions, <-sent)
		}
		return positions
	}
}

func TestACancelledLoopStoresTheLastMark(t *testing.T) {
	c, sent := subscriberNode(t, nil)
	for acknowledged, want := range map[string]string{"a": "a", "b": "c"} {
		ctx, cancel := context.WithCancel(background)
		for batch, err := range c.Subscribe(ctx, Interval{}, AsSubscriber("mailer")) {
			if err != nil {
				checkIs(t, err, context.Canceled)
			} else if batch.Position == acknowledged {
				checkIs(t, batch.Acknowledge(ctx), nil)
			} else if batch.Position == "c" {
				cancel()
			}
		}
		cancel()
		if got := sent(); len(got) == 0 || got[len(got)-1] != want {
			t.Errorf("after %q, the cluster has got the positions %q", acknowledged, got)
		}
	}
}

func TestReadingAheadAcknowledgesNothing(t *testing.T) {
	c, sent := subscriberNode(t, nil)
	var queue []ChangeBatch
	for batch, err := range c.Subscribe(background, Interval{}, AsSubscriber("mailer")) {
		checkIs(t, err, nil)
		if queue = append(queue, batch); len(queue) == 3 {
			break
		}
	}
	checkIs(t, queue[1].Acknowledge(background), nil)
	checkIs(t, queue[0].Acknowledge(background), nil)
	if got := sent(); !slices.Equal(got, []string{"b"}) {
		t.Errorf("the cluster has got the positions %q", got)
	}
}

func TestARefusalAlsoEndsAWaitingLoop(t *testing.T) {
	c, sent := subscriberNode(t, status.Error(codes.FailedPrecondition, "taken over"))
	result := make(chan error, 1)
	var last error
	for batch, err := range c.Subscribe(background, Interval{}, AsSubscriber("mailer")) {
		if last = err; batch.Position == "a" {
			time.AfterFunc(acknowledgeEvery, func() { result <- batch.Acknowledge(background) })
		}
	}
	checkIs(t, last, ErrFailedPrecondition)
	checkIs(t, <-result, ErrFailedPrecondition)
	if got := sent(); !slices.Equal(got, []string{"a"}) {
		t.Errorf("the cluster has got the positions %q", got)
	}
}

func TestOnlyANamedSubscriberAcknowledges(t *testing.T) {
	checkIs(t, ChangeBatch{Position: "a"}.Acknowledge(background), ErrFailedPrecondition)
}

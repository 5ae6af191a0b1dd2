// These tests cover how contexts end the loop of a named subscriber, which scenarios cannot see.

package rasputin

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	changev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/change/v1"
)

func TestACancelledLoopStoresWhatItHasProcessed(t *testing.T) {
	stored := make(chan string, 4)
	c := connect(t, fakeNode{
		changev1.ChangeService_Subscribe_FullMethodName: func(stream grpc.ServerStream) error {
			for _, position := range []string{"a", "b", "c", "d"} {
				_ = stream.SendMsg(&changev1.SubscribeResponse{Position: position})
			}
			return hang(stream)
		},
		acknowledgeMethod: unary(func(_ context.Context, r *changev1.AcknowledgeRequest) (
			*changev1.AcknowledgeResponse, error) {
			stored <- r.Position
			return &changev1.AcknowledgeResponse{}, nil
		})})
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	for batch, err := range c.Subscribe(ctx, Interval{}, AsSubscriber("mailer")) {
		if err != nil {
			checkIs(t, err, context.Canceled)
		} else if batch.Position == "c" {
			cancel()
		}
	}
	last := ""
	for len(stored) > 0 {
		last = <-stored
	}
	if last != "b" {
		t.Errorf("the cluster has the position %q", last)
	}
}

func TestOnlyANamedSubscriberAcknowledges(t *testing.T) {
	checkIs(t, ChangeBatch{Position: "a"}.Acknowledge(background), ErrFailedPrecondition)
}

// These tests show that a pipeline never passes an unknown outcome off as a refusal.

package rasputin

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

func TestARefusalDoesNotHideAnUnknownOutcomeFromFlush(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	p := connect(t, fakeNode{kvv1.KvService_Pipeline_FullMethodName: pipelined(
		func(*kvv1.SetRequest) bool { cancel(); return false })}).Pipeline()
	p.Set(background, "", nil)
	p.Set(ctx, "k", nil)
	checkIs(t, p.Flush(background), ErrOutcomeUnknown)
	check(t, p.Close())
}

func TestAFlushThatIsCancelledLeavesItsWritesUnknown(t *testing.T) {
	p := connect(t, fakeNode{}).Pipeline()
	p.Set(background, "k", nil)
	ctx, cancel := context.WithCancel(background)
	cancel()
	checkIs(t, p.Flush(ctx), context.Canceled, ErrOutcomeUnknown)
}

func TestAStreamThatEndsAsInvalidLeavesItsWritesUnknown(t *testing.T) {
	p := connect(t, fakeNode{
		kvv1.KvService_Pipeline_FullMethodName: func(stream grpc.ServerStream) error {
			_ = stream.RecvMsg(&kvv1.PipelineRequest{})
			return refusal(codes.InvalidArgument,
				rasputinv1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT)
		}}).Pipeline()
	checkIs(t, errorOf(p.Set(background, "k", nil).Result()), ErrOutcomeUnknown)
}

// These tests show that a pipeline keeps the order of a key, and hides no error or unknown outcome.

package rasputin

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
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

func TestAWriteThatIsCancelledAfterItWasSentBarsItsKey(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	p := connect(t, fakeNode{kvv1.KvService_Pipeline_FullMethodName: pipelined(
		func(r *kvv1.SetRequest) bool { cancel(); return r.Value != nil })}).Pipeline()
	checkIs(t, errorOf(p.Set(ctx, "k", nil).Result()), ErrOutcomeUnknown)
	checkIs(t, errorOf(p.Set(background, "k", []byte("v")).Result()), ErrFailedPrecondition)
	check(t, errorOf(p.Set(background, "other", []byte("v")).Result()))
	p.order.barredBytes = openBytesMax + 1
	checkIs(t, errorOf(p.Set(background, "other", []byte("v")).Result()), ErrFailedPrecondition)
	check(t, p.Close())
}

func TestACancelledGetLeavesItsLineButACancelledWriteEndsIt(t *testing.T) {
	released := make(chan struct{})
	p := connect(t, fakeNode{kvv1.KvService_Pipeline_FullMethodName: pipelined(
		func(*kvv1.SetRequest) bool { <-released; return true })}).Pipeline()
	ctx, cancel := context.WithCancel(background)
	first, get := p.Set(background, "k", nil), p.Get(ctx, "k")
	second, cancelled, behind := p.Set(background, "k", nil), p.Set(ctx, "k", nil),
		p.Set(background, "k", nil)
	cancel()
	checkIs(t, errorOf(get.Result()), context.Canceled)
	checkIs(t, errorOf(cancelled.Result()), context.Canceled)
	checkIs(t, errorOf(behind.Result()), ErrFailedPrecondition)
	later := p.Set(background, "k", nil)
	close(released)
	for _, future := range []*Future[SetResult]{first, second, later} {
		check(t, errorOf(future.Result()))
	}
	if check(t, p.Close()); cmp.Or(p.order.buckets...) != nil {
		t.Error("the pipeline has kept a key without operations")
	}
}

func TestFlushCountsOnlyUnreadErrorsAndReportsThemOnce(t *testing.T) {
	p := connect(t, fakeNode{}).Pipeline()
	for _, unread := range []int{0, 1, 2 * unreadKeptMax} {
		var futures []*Future[Entry]
		for range 3 * unreadKeptMax {
			futures = append(futures, p.Get(background, ""))
		}
		for _, future := range futures[:len(futures)-unread] {
			checkIs(t, errorOf(future.Result()), ErrInvalidArgument)
		}
		err := p.Flush(background)
		if (err != nil) != (unread > 0) ||
			unread > 1 && !strings.Contains(err.Error(), strconv.Itoa(unread-1)) {
			t.Errorf("%d unread errors have given %v", unread, err)
		}
	}
	check(t, p.Close())
}

func TestAPipelineRefusesTheOptionsOfCalls(t *testing.T) {
	p := connect(t, fakeNode{}).Pipeline(InCollection("other"))
	p.Set(background, "k", nil)
	checkIs(t, p.Close(), ErrInvalidArgument)
}

func TestKeysInOneBucketKeepTheirOwnLines(t *testing.T) {
	p, want := &Pipeline{}, map[string][]*pipelineOp{}
	for step := range 5000 { // One key in many collections has one hash.
		name := strconv.Itoa(rand.IntN(8))
		line, op := want[name], &pipelineOp{pipeline: p, key: "k", ctx: background,
			request: &kvv1.PipelineOperation{}, done: make(chan struct{})}
		if len(line) == 0 || step%2 == 0 {
			check(t, p.order.join(op, name))
			if want[name] = append(line, op); len(line) > 0 && op.ahead != line[len(line)-1] ||
				len(line) == 0 && op.ahead != nil {
				t.Fatal("an operation has joined the wrong line")
			}
		} else if i := rand.IntN(len(line)); step%3 == 0 {
			line[i].requestID, want[name] = new(*typev1.RequestId), line[:i]
			p.finish(line[i], timeoutError())
		} else {
			p.finish(line[i], nil)
			want[name] = slices.Delete(line, i, i+1)
		}
	}
}

func TestALineThatMovesOutlastsTheTimeoutOfItsOperations(t *testing.T) {
	p := connect(t, fakeNode{kvv1.KvService_Pipeline_FullMethodName: pipelined(
		func(*kvv1.SetRequest) bool { time.Sleep(50 * time.Millisecond); return true })}).Pipeline()
	for range 70 {
		p.Set(background, "k", nil, WithTimeout(3*time.Second))
	}
	check(t, p.Close())
}

// These tests show that repeated calls, late readers and refused background work hide no loss.

package rasputin

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	changev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/change/v1"
	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
	objectv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/object/v1"
	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

func TestASourceIsWholeOrRefusedAfterAPutThatStoredNothing(t *testing.T) {
	objects := connect(t, fakeNode{objectv1.ObjectService_Put_FullMethodName: unary(
		func(_ context.Context, r *objectv1.PutRequest) (*objectv1.PutResponse, error) {
			return &objectv1.PutResponse{Success: string(r.Name) == "free", Size: r.Size}, nil
		})}).Objects("o")
	checkWhole := func(source io.Reader) {
		t.Helper()
		result, err := objects.Put(background, "free", source)
		if rest, _ := io.ReadAll(source); err != nil || result.Size != 4 || len(rest) > 0 {
			t.Errorf("a %T has given %+v, %v, and has kept %q", source, result, err, rest)
		}
	}
	for _, source := range []io.Reader{strings.NewReader("data"), bytes.NewBufferString("data")} {
		check(t, errorOf(objects.Put(background, "taken", source)))
		checkWhole(source)
	}
	buffered := bufio.NewReader(strings.NewReader("data"))
	check(t, errorOf(objects.Put(background, "taken", buffered)))
	checkIs(t, errorOf(objects.Put(background, "free", buffered)), ErrFailedPrecondition)
	_, _ = buffered.Peek(1)
	checkIs(t, errorOf(objects.Put(background, "free", buffered)), ErrFailedPrecondition)
	buffered.Reset(strings.NewReader("data"))
	checkWhole(buffered)
}

// lasting answers once, and counts the streams that the client has then ended.
func lasting[Request, Response any](ended *atomic.Int64,
	answer func(*Request) *Response) func(grpc.ServerStream) error {
	return func(stream grpc.ServerStream) error {
		defer ended.Add(1)
		_ = unary(func(_ context.Context, r *Request) (*Response, error) {
			return answer(r), nil
		})(stream)
		return hang(stream)
	}
}

func TestIteratorsFromNowKeepTheirPositionBetweenLoopsAndEndWhenDropped(t *testing.T) {
	var ended atomic.Int64
	c := connect(t, fakeNode{
		changev1.ChangeService_Subscribe_FullMethodName: lasting(&ended,
			func(r *changev1.SubscribeRequest) *changev1.SubscribeResponse {
				position := r.Position + "1234567"
				return &changev1.SubscribeResponse{CompleteTo: uint64(len(position)), Position: position}
			}),
		logv1.LogService_Read_FullMethodName: unary(
			func(_ context.Context, r *logv1.ReadRequest) (*logv1.ReadResponse, error) {
				if r.GetFromEnd() {
					return &logv1.ReadResponse{NextOffset: 5}, nil
				}
				return &logv1.ReadResponse{NextOffset: r.GetFromOffset() + 2, Batches: []*logv1.Batch{
					{FirstOffset: r.GetFromOffset(), Records: []*logv1.Record{{}, {}}}}}, nil
			}),
	})
	batches := c.Subscribe(background, Interval{})
	records := c.Log("l").Read(background, "s", 0, FromEnd(), WithFollow())
	for loop := range uint64(2) {
		for batch, err := range batches {
			if check(t, err); batch.CompleteTo != Version(7+7*loop) {
				t.Errorf("the subscription has gone on at %d", batch.CompleteTo)
			}
			break
		}
		for record, err := range records {
			if check(t, err); record.Offset != 5+loop {
				t.Errorf("the read has gone on at %d", record.Offset)
			}
			break
		}
	}
	c.Subscribe(background, Interval{})
	eventually(t, "the end of the calls", func() bool { runtime.GC(); return ended.Load() == 3 })
}

func TestAUsedSourceStoresNoEmptyObject(t *testing.T) {
	stored := always[objectv1.PutRequest](&objectv1.PutResponse{Success: true})
	objects := connect(t, fakeNode{objectv1.ObjectService_Put_FullMethodName: stored}).Objects("o")
	for _, source := range []io.Reader{strings.NewReader("data"), bytes.NewBufferString("data"),
		bufio.NewReader(strings.NewReader("data"))} {
		check(t, errorOf(objects.Put(background, "a", source)))
		checkIs(t, errorOf(objects.Put(background, "b", source)), ErrFailedPrecondition)
		check(t, errorOf(objects.Put(background, "b", source, WithAllowEmpty())))
	}
	check(t, errorOf(objects.PutBytes(background, "c", nil)))
	device, err := os.Open(os.DevNull)
	check(t, err)
	defer device.Close()
	checkIs(t, errorOf(objects.Put(background, "d", device)), ErrFailedPrecondition)
	empty, err := os.Create(t.TempDir() + "/empty")
	check(t, err)
	defer empty.Close()
	check(t, errorOf(objects.Put(background, "e", empty)))
}

func TestACacheIsEmptyWhileItIsRefusedAndThenRecovers(t *testing.T) {
	var refused, mended atomic.Bool
	gone := refusal(codes.NotFound, rasputinv1.ErrorReason_ERROR_REASON_NOT_FOUND)
	cache, err := connect(t, fakeNode{
		kvv1.KvService_Scan_FullMethodName: unary(
			func(context.Context, *kvv1.ScanRequest) (*kvv1.ScanResponse, error) {
				if refused.Load() && !mended.Load() {
					return nil, gone
				}
				return &kvv1.ScanResponse{Rows: []*kvv1.KeyValue{{Key: []byte("k"), Version: 2}},
					ReadVersion: 3}, nil
			}),
		changev1.ChangeService_Subscribe_FullMethodName: func(stream grpc.ServerStream) error {
			if refused.Swap(true) {
				return hang(stream)
			}
			return gone
		},
	}).Cache(background, "")
	check(t, err)
	checkIs(t, cache.Await(background, 4), ErrNotFound)
	checkIs(t, cache.Await(background, 3), ErrNotFound)
	if cache.Get("k").Found {
		t.Error("the cache has kept its rows")
	}
	mended.Store(true)
	eventually(t, "the new snapshot", func() bool { return cache.Get("k").Found })
	check(t, cache.Err())
}

func TestClosingAClientSaysWhatItsPipelinesAndProducersGiveUp(t *testing.T) {
	var said bytes.Buffer
	var sent atomic.Bool
	c := connect(t, fakeNode{kvv1.KvService_Pipeline_FullMethodName: pipelined(
		func(*kvv1.SetRequest) bool { sent.Store(true); return false })})
	c.config.Logger = slog.New(slog.NewTextHandler(&said, nil))
	pipeline, producer := c.Pipeline(), c.Log("l").Producer("s")
	for range 3 {
		pipeline.Set(background, "k", nil)
		check(t, producer.Send(background, Record{}))
	}
	eventually(t, "the first set", sent.Load)
	c.endLife() // Closing would wait for the results.
	checkIs(t, c.Close(), ErrOutcomeUnknown)
	check(t, c.Close())
	if text := said.String(); !strings.Contains(text, "2 more failed") ||
		!strings.Contains(text, "records=3") {
		t.Errorf("the client has said %q", text)
	}
}

// These tests show that the library holds a bounded amount, and nothing that is the caller's.

package rasputin

import (
	"bytes"
	"context"
	"errors"
	"io"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"google.golang.org/grpc"

	changev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/change/v1"
	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	objectv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/object/v1"
)

const mib = 1 << 20

func TestAPipelineCopiesValues(t *testing.T) {
	var changed atomic.Int64
	p := connect(t, fakeNode{kvv1.KvService_Pipeline_FullMethodName: pipelined(
		func(set *kvv1.SetRequest) bool {
			if !bytes.Equal(set.Key, set.Value) {
				changed.Add(1)
			}
			return true
		})}).Pipeline()
	buffer := make([]byte, 2)
	for i := range 5000 {
		buffer[0], buffer[1] = byte(i), byte(i>>8)
		p.Set(background, string(buffer), buffer)
	}
	check(t, p.Close())
	if changed.Load() > 0 || len(p.queue.byID) > 0 || p.queue.bytes != 0 {
		t.Errorf("%d values have changed, and %d operations remain",
			changed.Load(), len(p.queue.byID))
	}
	checkIs(t, errorOf(p.Get(background, "k").Result()), ErrClosed)
}

func TestAFullPipelineMakesItsCallerWait(t *testing.T) {
	for size, fitting := range map[int]int{0: openOpsMax, 2*mib - 1: 8} {
		p := connect(t, fakeNode{}).Pipeline()
		for range fitting {
			p.Set(background, "k", make([]byte, size))
		}
		ctx, cancel := context.WithTimeout(background, 50*time.Millisecond)
		future := p.Set(ctx, "k", nil)
		if ctx.Err() == nil {
			t.Errorf("more than %d operations of %d bytes have started", fitting, size)
		}
		checkIs(t, errorOf(future.Result()), context.DeadlineExceeded)
		cancel()
	}
}

func TestACancelledOperationLetsThePipelineGoOn(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	p := connect(t, fakeNode{kvv1.KvService_Pipeline_FullMethodName: pipelined(
		func(set *kvv1.SetRequest) bool {
			if set.RequestId.Sequence == numbersRemembered {
				cancel()
			}
			return string(set.Key) != "stuck"
		})}).Pipeline()
	stuck := p.Set(ctx, "stuck", nil)
	var last *Future[SetResult]
	for range 2 * numbersRemembered {
		last = p.Set(background, "k", nil)
	}
	check(t, errorOf(last.Result()))
	checkIs(t, p.Flush(background), ErrOutcomeUnknown)
	checkIs(t, errorOf(stuck.Result()), context.Canceled, ErrOutcomeUnknown)
	check(t, p.Close())
}

// flood sends the response without end, and counts it.
func flood(response any, sent *atomic.Int64) func(grpc.ServerStream) error {
	return func(stream grpc.ServerStream) error {
		for stream.SendMsg(response) == nil {
			sent.Add(1)
		}
		return nil
	}
}

func TestASubscriptionReadsLittleAhead(t *testing.T) {
	var sent atomic.Int64
	c := connect(t, fakeNode{changev1.ChangeService_Subscribe_FullMethodName: flood(
		&changev1.SubscribeResponse{Position: "p",
			Changes: []*changev1.Change{{Value: make([]byte, mib)}}}, &sent)})
	for _, err := range c.Subscribe(background, Interval{}) {
		check(t, err)
		time.Sleep(300 * time.Millisecond) // Only time can show that nothing more is read.
		break
	}
	if sent.Load() > 8 {
		t.Errorf("%d MiB were read", sent.Load())
	}
}

func TestAScanReadsLittleAheadAndEndsWithItsLoop(t *testing.T) {
	var sent atomic.Int64
	c := connect(t, fakeNode{kvv1.KvService_Scan_FullMethodName: flood(&kvv1.ScanResponse{
		More: true, Rows: []*kvv1.KeyValue{{Key: []byte("k"), Value: make([]byte, mib)}}}, &sent)})
	for _, err := range c.Scan(background, Interval{}) {
		check(t, err)
		time.Sleep(300 * time.Millisecond) // Only time can show that nothing more is read.
		break
	}
	if sent.Load() > 8 {
		t.Errorf("%d MiB were read", sent.Load())
	}
	eventually(t, "the end of the calls",
		func() bool { return goroutinesIn("flood") == 0 })
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// A meter is an endless source and sink that notes the highest use of memory.
type meter struct{ bytes, peak int64 }

func (m *meter) Read(buffer []byte) (int, error) { return m.Write(buffer) }

func (m *meter) Write(data []byte) (int, error) {
	before := m.bytes
	if m.bytes += int64(len(data)); before/(20*mib) != m.bytes/(20*mib) {
		m.peak = max(m.peak, heapBytes())
	}
	return len(data), nil
}

func uploadingNode(published *atomic.Bool) fakeNode {
	return fakeNode{
		objectv1.ObjectService_BeginUpload_FullMethodName: always[objectv1.BeginUploadRequest](
			&objectv1.BeginUploadResponse{PieceBytes: mib, ProlongEveryMs: 60000}),
		objectv1.ObjectService_PutPiece_FullMethodName: always[objectv1.PutPieceRequest](
			&objectv1.PutPieceResponse{}),
		objectv1.ObjectService_AbortUpload_FullMethodName: always[objectv1.AbortUploadRequest](
			&objectv1.AbortUploadResponse{}),
		objectv1.ObjectService_Publish_FullMethodName: unary(
			func(_ context.Context, r *objectv1.PublishRequest) (*objectv1.PublishResponse, error) {
				published.Store(true)
				return &objectv1.PublishResponse{
					Result: &objectv1.PutResponse{Success: true, Size: r.Size}}, nil
			}),
	}
}

func TestAnUploadHoldsFewPieces(t *testing.T) {
	c, source, before := connect(t, uploadingNode(new(atomic.Bool))), &meter{}, heapBytes()
	result, err := c.Objects("o").Put(background, "n", io.LimitReader(source, 100*mib))
	check(t, err)
	if result.Size != 100*mib || source.peak-before > 50*mib {
		t.Errorf("%d bytes took %d of memory", result.Size, source.peak-before)
	}
}

func TestASourceThatIsCutOffIsNotPublished(t *testing.T) {
	var published atomic.Bool
	source := io.MultiReader(io.LimitReader(&meter{}, 2*mib+5),
		iotest.ErrReader(io.ErrUnexpectedEOF))
	_, err := connect(t, uploadingNode(&published)).Objects("o").Put(background, "n", source)
	if !errors.Is(err, io.ErrUnexpectedEOF) || published.Load() {
		t.Errorf("got %v; published: %v", err, published.Load())
	}
}

// zeros serves an object of this many MiB, with this checksum of the whole.
func zeros(size uint64, whole uint32) fakeNode {
	piece := make([]byte, mib)
	const method = objectv1.ObjectService_Get_FullMethodName
	return fakeNode{method: func(stream grpc.ServerStream) error {
		var request objectv1.GetRequest
		err := stream.RecvMsg(&request)
		end := min(size*mib, request.Offset+request.Length)
		for offset := request.Offset; err == nil && offset < end; offset += mib {
			err = stream.SendMsg(&objectv1.GetResponse{Offset: offset, Data: piece,
				Crc32C: checksum(0, piece),
				Info:   &objectv1.ObjectInfo{Version: 1, Size: size * mib, Crc32C: whole}})
		}
		return err
	}}
}

func TestADownloadHoldsOneStep(t *testing.T) {
	whole := checksum(0, make([]byte, 100*mib))
	sink, before := &meter{}, heapBytes()
	reader, err := connect(t, zeros(100, whole)).Objects("o").Get(background, "n")
	check(t, err)
	size, err := io.Copy(sink, reader)
	check(t, err)
	if size != 100*mib || sink.peak-before > 30*mib {
		t.Errorf("%d bytes took %d of memory", size, sink.peak-before)
	}
	check(t, reader.Close())
	checkIs(t, errorOf(reader.Read(make([]byte, 1))), ErrClosed)
}

func TestAWrongChecksumComesBeforeTheLastByte(t *testing.T) {
	objects := connect(t, zeros(9, 1)).Objects("o")
	reader, err := objects.Get(background, "n")
	check(t, err)
	defer reader.Close()
	checkIs(t, errorOf(io.ReadFull(reader, make([]byte, 9*mib))), ErrDataLoss)
	_, _, err = objects.GetBytes(background, "n")
	checkIs(t, err, ErrDataLoss)
}

func TestAMissingObjectIsNotAnEmptyOne(t *testing.T) {
	objects := connect(t, fakeNode{
		objectv1.ObjectService_Get_FullMethodName: always[objectv1.GetRequest](
			&objectv1.GetResponse{}),
	}).Objects("o")
	reader, err := objects.Get(background, "n")
	check(t, err)
	defer reader.Close()
	checkIs(t, errorOf(io.ReadAll(reader)), ErrNotFound)
	if _, info, err := objects.GetBytes(background, "n"); err != nil || info.Found {
		t.Errorf("got %+v, %v", info, err)
	}
}

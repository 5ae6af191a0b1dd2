// This file reads objects step by step. No call is open while the user works, so a slow reader
// meets no deadline and holds nothing at a node.

package rasputin

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"math"
	"sync/atomic"

	"google.golang.org/grpc/codes"

	objectv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/object/v1"
)

const downloadStepBytes = 8 << 20

// ObjectReader is an [io.ReadCloser] for one version of an object. It checks all bytes against
// their checksums, and fails with [ErrDataLoss] if they differ, or with [ErrObjectGone] if that
// version is removed meanwhile. Only Close may be called concurrently with its other methods.
type ObjectReader struct {
	client *Client
	ctx    context.Context
	cancel context.CancelFunc
	closed atomic.Bool
	plan   plan
	info   ObjectInfo

	request  *objectv1.GetRequest // Its offset is that of the next step.
	left     uint64
	whole    bool
	checksum uint32
	chunks   [][]byte
	err      error // It comes behind the chunks.
}

// Get opens an object, and fetches its first bytes. The context applies until the reader is closed.
// If the object does not exist, there is no error yet: [ObjectInfo.Found] of the reader is false,
// and its Read fails with [ErrNotFound]. It takes [WithByteRange], [At] and [WithReadIndex].
func (o *Objects) Get(ctx context.Context, name string, options ...Option) (*ObjectReader, error) {
	s, err := o.client.settings(options, "Objects.Get", byteRangeOption|atOption|readIndexOption)
	if err != nil {
		return nil, err
	}
	r := &ObjectReader{client: o.client, plan: s.plan.patient(), info: ObjectInfo{Name: name},
		left: cmp.Or(s.byteLength, math.MaxUint64), whole: s.offset == 0,
		request: &objectv1.GetRequest{Collection: o.collection, Name: []byte(name), At: s.at,
			Consistency: s.consistency, Offset: s.offset}}
	r.ctx, r.cancel = context.WithCancel(ctx)
	if r.err = r.step(); r.err != nil && len(r.chunks) == 0 {
		r.cancel()
		return nil, r.err
	}
	if !r.info.Found {
		r.err = newError(codes.NotFound, ReasonNotFound, "the object does not exist")
	}
	return r, nil
}

// GetBytes is like [Objects.Get], but returns all bytes at once. If the object does not exist,
// [ObjectInfo.Found] is false and there is no error.
func (o *Objects) GetBytes(ctx context.Context, name string, options ...Option) (
	[]byte, ObjectInfo, error) {
	r, err := o.Get(ctx, name, options...)
	if err != nil {
		return nil, ObjectInfo{}, err
	}
	defer r.Close()
	if !r.info.Found {
		return nil, r.info, nil
	}
	for r.err == nil && r.left > 0 {
		r.err = r.step()
	}
	if r.err != nil {
		return nil, ObjectInfo{}, r.err
	}
	return bytes.Join(r.chunks, nil), r.info, nil
}

// Info describes the whole object, also if only a part of it is read.
func (r *ObjectReader) Info() ObjectInfo { return r.info }

// Read implements [io.Reader].
func (r *ObjectReader) Read(buffer []byte) (int, error) {
	for len(r.chunks) == 0 && r.err == nil && r.left > 0 {
		r.err = r.step()
	}
	if r.closed.Load() {
		return 0, closedError("reader")
	}
	if len(r.chunks) == 0 {
		return 0, cmp.Or(r.err, io.EOF)
	}
	if err := r.client.ended(r.ctx); err != nil {
		return 0, err
	}
	n := copy(buffer, r.chunks[0])
	if r.chunks[0] = r.chunks[0][n:]; len(r.chunks[0]) == 0 {
		r.chunks[0] = nil
		r.chunks = r.chunks[1:]
	}
	return n, nil
}

// Close ends a Read that is under way, and lets later ones fail. It always returns nil.
func (r *ObjectReader) Close() error {
	r.closed.Store(true)
	r.cancel()
	return nil
}

// step fetches the next chunks. After a break, the next step goes on behind the last byte.
func (r *ObjectReader) step() error {
	before, chunksBefore := r.request.Offset, len(r.chunks)
	err := r.client.run(r.ctx, r.plan, r.attempt)
	wholeIsRead := r.whole && r.info.Found && r.request.Offset == uint64(r.info.Size)
	if err == nil && wholeIsRead && r.checksum != r.info.CRC32C {
		r.chunks = r.chunks[:chunksBefore] // A reader that counts bytes must not miss the error.
		return damaged(0)
	}
	if err == nil && r.left > 0 && r.request.Offset == before {
		return damaged(before)
	}
	return err
}

func (r *ObjectReader) attempt(ctx context.Context, l link) *failure {
	if r.left == 0 {
		return nil
	}
	before, sound := r.request.Offset, true
	r.request.Length = min(r.left, downloadStepBytes-before%downloadStepBytes)
	f := readStream(ctx, l, objectv1.ObjectService_Get_FullMethodName, r.request,
		func(response *objectv1.GetResponse) bool {
			sound = r.take(response)
			return sound
		})
	if !sound {
		return &failure{err: damaged(r.request.Offset)}
	}
	if f != nil {
		f.progress = r.request.Offset > before
	}
	return f
}

// take reports whether the response has the bytes that come next.
func (r *ObjectReader) take(response *objectv1.GetResponse) bool {
	if !r.info.Found {
		r.info = objectInfoOf(r.info.Name, response.Info)
		size := uint64(r.info.Size)
		r.left = min(r.left, size-min(size, r.request.Offset))
		r.request.At, r.request.Version = 0, uint64(r.info.Version)
	}
	data := response.Data
	if len(data) == 0 {
		return true
	}
	if response.Offset != r.request.Offset || uint64(len(data)) > r.left ||
		checksum(0, data) != response.Crc32C {
		return false
	}
	r.chunks = append(r.chunks, data)
	r.checksum = checksum(r.checksum, data)
	r.left -= uint64(len(data))
	r.request.Offset += uint64(len(data))
	return true
}

func damaged(offset uint64) *Error {
	return newError(codes.DataLoss, ReasonDataLoss, "the bytes of the object are missing or fail "+
		"their checksum at offset %d; read it again, and check the network and the memory", offset)
}

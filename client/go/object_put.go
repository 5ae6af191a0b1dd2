// This file writes objects. A small one is a single Put, and a larger one is an upload in chunks.

package rasputin

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	objectv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/object/v1"
)

const (
	smallObjectBytesMax = 1 << 20
	piecesUnderWay      = 8
	// An upload that cannot be aborted in this time is left to end by itself.
	abortTime = time.Second
	// The node counts the chunks of a large object range after range.
	publishTimePerGiB = 500 * time.Millisecond
)

// PutResult says whether an object was written.
type PutResult struct {
	// Success is false if the condition did not hold.
	Success bool
	// Version is that of the new object, or else of the present one. It is 0 if there is none.
	Version Version
	// Size is the number of bytes that were written.
	Size int64
	// CRC32C is their checksum.
	CRC32C uint32
}

func putResultOf(r *objectv1.PutResponse) PutResult {
	return PutResult{Success: r.GetSuccess(), Version: Version(r.GetVersion()),
		Size: int64(r.GetSize()), CRC32C: r.GetCrc32C()}
}

// WithAllowEmpty lets [Objects.Put] store an empty object if its source gives no byte.
func WithAllowEmpty() Option { return Option{name: "WithAllowEmpty", kind: allowEmptyOption} }

// PutBytes is like [Objects.Put], for an object that is in memory.
func (o *Objects) PutBytes(ctx context.Context, name string, data []byte, options ...Option) (
	PutResult, error) {
	return o.Put(ctx, name, bytes.NewReader(data), options...)
}

// Put writes all bytes of the source as an object, which appears as a whole or not at all. Its
// memory does not grow with the object. It takes [WithCondition], [WithContentType],
// [WithMetadata], [WithTTL] and [WithAllowEmpty].
//
// A source that gives no byte, such as a file that was written but not rewound, is refused with
// [ErrFailedPrecondition], unless it is a regular file or another [io.Seeker] of the size 0.
//
// An *os.File above the limit is refused at once, and one that grows gives its initial length. Any
// other change meanwhile gives [ErrFailedPrecondition].
//
// Put begins at the position of the source. Unless it succeeds, it moves an [io.Seeker] back there,
// and leaves a *bytes.Buffer as it was. Any other source that it has read from then gives
// [ErrFailedPrecondition] in later puts.
//
// If the source fails, Put returns that error as it is. Put reads in the caller's goroutine, so the
// context cannot interrupt a Read that blocks. Close the source for that.
func (o *Objects) Put(ctx context.Context, name string, source io.Reader, options ...Option) (
	result PutResult, err error) {
	s, err := o.client.settings(options, "Put",
		conditionOption|attributesOption|expiryOption|allowEmptyOption)
	if err := cmp.Or(err, o.client.ended(ctx)); err != nil {
		return PutResult{}, err
	}
	how, err := s.putOptions()
	if err := cmp.Or(err, checkUnspent(source)); err != nil {
		return PutResult{}, err
	}
	reader, size, giveBack := borrowSource(source)
	defer func() { giveBack(err == nil && result.Success) }()
	var head bytes.Buffer
	if _, err := head.ReadFrom(io.LimitReader(reader, smallObjectBytesMax+1)); err != nil {
		return PutResult{}, err
	}
	if head.Len() > smallObjectBytesMax {
		u := upload{client: o.client, plan: s.plan, collection: o.collection, name: []byte(name)}
		return u.run(ctx, how, size, io.MultiReader(&head, reader))
	}
	if head.Len() == 0 && !s.has(allowEmptyOption) && !isEmptySeeker(source) {
		return PutResult{}, newError(codes.FailedPrecondition, ReasonFailedPrecondition,
			"the source gives no byte, so nothing was stored; rewind it, open it anew, or pass "+
				"WithAllowEmpty to store an empty object")
	}
	request := &objectv1.PutRequest{Collection: o.collection, Name: []byte(name), Options: how,
		Data: head.Bytes(), Size: uint64(head.Len()),
		Checksum: &objectv1.PutRequest_Crc32C{Crc32C: checksum(0, head.Bytes())}}
	var response objectv1.PutResponse
	err = o.client.write(ctx, s.plan.patient(), objectv1.ObjectService_Put_FullMethodName,
		&request.RequestId, request, &response)
	return putResultOf(&response), err
}

// isEmptySeeker tells a source without content from one that is at its end [L-27]. A device such as
// /dev/null can seek too, and is the input of a program that was given none.
func isEmptySeeker(source io.Reader) bool {
	if file, isFile := source.(*os.File); isFile {
		if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
			return false
		}
	}
	seeker, seeks := source.(io.Seeker)
	if !seeks {
		return false
	}
	position, err := seeker.Seek(0, io.SeekCurrent)
	return err == nil && position == 0
}

func (s *settings) putOptions() (*objectv1.PutOptions, error) {
	how := &objectv1.PutOptions{ExpiresAfterMs: s.expiryMs}
	if s.has(attributesOption) {
		how.Attributes = &objectv1.Attributes{ContentType: s.object.contentType,
			Metadata: s.object.metadata}
	}
	if !s.has(conditionOption) {
		return how, nil
	}
	switch c := s.object.condition; c.kind {
	case ifVersion:
		how.Expected = &objectv1.PutOptions_ExpectedVersion{ExpectedVersion: uint64(c.version)}
	case ifAbsent:
		how.Expected = &objectv1.PutOptions_ExpectedAbsent{ExpectedAbsent: true}
	default:
		return nil, invalid("the write of an object takes only IfVersion or IfAbsent")
	}
	return how, nil
}

// An upload changes nothing before Publish, so its other calls never have an unknown outcome.
type upload struct {
	client     *Client
	plan       plan
	collection string
	name       []byte
	begun      objectv1.BeginUploadResponse
	size       uint64
	checksum   uint32
}

// run announces the size to the node, unless it is 0.
func (u *upload) run(ctx context.Context, how *objectv1.PutOptions, size uint64, source io.Reader) (
	result PutResult, err error) {
	err = u.client.call(ctx, u.plan, objectv1.ObjectService_BeginUpload_FullMethodName,
		&objectv1.BeginUploadRequest{Collection: u.collection, Name: u.name, Options: how,
			Size: size}, &u.begun)
	if err != nil {
		return PutResult{}, err
	}
	defer func() {
		if !result.Success {
			u.abort(ctx)
		}
	}()
	if u.begun.PieceBytes == 0 || u.begun.ProlongEveryMs == 0 {
		return PutResult{}, malformed("an upload without a size of pieces or a time")
	}
	if err := u.sendPieces(ctx, source); err != nil {
		return PutResult{}, err
	}
	request := &objectv1.PublishRequest{Collection: u.collection, Name: u.name, Options: how,
		UploadId: u.begun.UploadId, Size: u.size,
		Checksum: &objectv1.PublishRequest_Crc32C{Crc32C: u.checksum}}
	p := u.plan
	p.timeout = max(p.timeout, p.timeout+publishTimePerGiB*time.Duration(u.size>>30))
	var response objectv1.PublishResponse
	err = u.client.write(ctx, p.patient(), objectv1.ObjectService_Publish_FullMethodName,
		&request.RequestId, request, &response)
	return putResultOf(response.Result), err
}

// sendPieces returns the first error of the source or of any chunk, when no chunk is under way.
func (u *upload) sendPieces(outer context.Context, source io.Reader) error {
	ctx, cancel := context.WithCancel(outer)
	defer cancel()
	var first error
	var once sync.Once
	fail := func(err error) {
		if err != nil {
			once.Do(func() { first = err })
			cancel()
		}
	}
	fail(u.client.spawn(func() { u.prolong(ctx) }))
	places := make(chan struct{}, piecesUnderWay)
	buffer := make([]byte, u.begun.PieceBytes)
	for ended := false; !ended && ctx.Err() == nil; {
		n, err := fill(buffer, source)
		if ended = err == io.EOF; !ended {
			fail(err)
		}
		if n == 0 || ctx.Err() != nil {
			break
		}
		places <- struct{}{}
		err = u.startPiece(ctx, buffer[:n], func(err error) { fail(err); <-places })
		if err != nil {
			fail(err)
			<-places
		}
	}
	for range piecesUnderWay {
		places <- struct{}{}
	}
	return cmp.Or(first, u.client.ended(outer))
}

// fill is not io.ReadFull, whose io.ErrUnexpectedEOF could not be told from that of a source which
// was cut off.
func fill(buffer []byte, source io.Reader) (filled int, err error) {
	for filled < len(buffer) && err == nil {
		var n int
		n, err = source.Read(buffer[filled:])
		filled += n
	}
	return filled, err
}

// startPiece does not keep data. Unless it returns an error, it calls done later.
func (u *upload) startPiece(ctx context.Context, data []byte, done func(error)) error {
	request, err := encode(&objectv1.PutPieceRequest{Collection: u.collection, Name: u.name,
		UploadId: u.begun.UploadId, Offset: u.size, Data: data,
		Checksum: &objectv1.PutPieceRequest_Crc32C{Crc32C: checksum(0, data)}})
	if err != nil {
		return err
	}
	u.size += uint64(len(data))
	u.checksum = checksum(u.checksum, data)
	return u.client.spawn(func() {
		done(u.client.run(ctx, u.plan.patient(), func(ctx context.Context, l link) *failure {
			return l.invoke(ctx, objectv1.ObjectService_PutPiece_FullMethodName, request,
				&objectv1.PutPieceResponse{})
		}))
	})
}

// prolong keeps the upload open while the source is slow. If a failure matters, the next chunk or
// Publish will tell.
func (u *upload) prolong(ctx context.Context) {
	for {
		u.client.sleep(ctx, durationOf(u.begun.ProlongEveryMs))
		if u.client.ended(ctx) != nil {
			return
		}
		_ = u.client.call(ctx, u.plan, objectv1.ObjectService_ProlongUpload_FullMethodName,
			&objectv1.ProlongUploadRequest{Collection: u.collection, Name: u.name,
				UploadId: u.begun.UploadId}, &objectv1.ProlongUploadResponse{})
	}
}

// abort frees the space of the chunks, also after a cancellation.
func (u *upload) abort(ctx context.Context) {
	p := u.plan
	p.timeout = min(p.timeout, abortTime)
	_ = u.client.call(context.WithoutCancel(ctx), p,
		objectv1.ObjectService_AbortUpload_FullMethodName,
		&objectv1.AbortUploadRequest{Collection: u.collection, Name: u.name,
			UploadId: u.begun.UploadId}, &objectv1.AbortUploadResponse{})
}

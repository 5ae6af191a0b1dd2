// This file leaves the source of a put that has failed as it was, or refuses it later [L-27].

package rasputin

import (
	"bufio"
	"bytes"
	"io"
	"reflect"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
)

// Go 1.23 has no weak pointers, so the list keeps its sources alive, and needs a bound.
const spentSourcesMax = 1024

// spentSources are shared by all clients, because a program may try again with a new one.
var spentSources struct {
	sync.Mutex
	all []*spentSource
}

// A spentSource cannot seek, and has given bytes to a put that has failed.
type spentSource struct {
	source io.Reader
	state  any
}

// resettableState copies the fields of a source that has the method Reset, and is otherwise nil.
// Programs give such a source new content, as they do with a bufio.Reader from a pool.
func resettableState(source io.Reader) any {
	if buffered, is := source.(*bufio.Reader); is {
		return placeOfBuffered(buffered)
	}
	_, simple := source.(interface{ Reset(io.Reader) })
	_, failing := source.(interface{ Reset(io.Reader) error })
	if value := reflect.ValueOf(source); (simple || failing) && value.Kind() == reflect.Pointer {
		return value.Elem().Interface()
	}
	return nil
}

// bufferedPlace is what a Peek leaves as it is, unlike the fields of a bufio.Reader.
type bufferedPlace struct {
	inner    uintptr
	position int64
}

func placeOfBuffered(buffered *bufio.Reader) (place bufferedPlace) {
	field := reflect.ValueOf(buffered).Elem().FieldByName("rd")
	if !field.IsValid() || field.IsNil() || field.Elem().Kind() != reflect.Pointer {
		return place
	}
	place.inner = field.Elem().Pointer()
	inner := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Interface()
	if seeker, seeks := inner.(io.Seeker); seeks {
		if position, err := seeker.Seek(0, io.SeekCurrent); err == nil {
			place.position = position - int64(buffered.Buffered())
		}
	}
	return place
}

func spend(source io.Reader) {
	if !reflect.ValueOf(source).Comparable() {
		return
	}
	spentSources.Lock()
	defer spentSources.Unlock()
	if len(spentSources.all) == spentSourcesMax {
		pop(&spentSources.all)
	}
	spentSources.all = append(spentSources.all, &spentSource{source, resettableState(source)})
}

func checkUnspent(source io.Reader) error {
	spentSources.Lock()
	defer spentSources.Unlock()
	i := slices.IndexFunc(spentSources.all, func(s *spentSource) bool { return s.source == source })
	if i < 0 {
		return nil
	}
	if !reflect.DeepEqual(spentSources.all[i].state, resettableState(source)) {
		spentSources.all = slices.Delete(spentSources.all, i, i+1)
		return nil
	}
	return newError(codes.FailedPrecondition, ReasonFailedPrecondition, "a put that failed has "+
		"read from this source, which cannot seek; open a new source for each attempt")
}

type countingReader struct {
	io.Reader
	count int64
}

func (r *countingReader) Read(buffer []byte) (int, error) {
	n, err := r.Reader.Read(buffer)
	r.count += int64(n)
	return n, err
}

// borrowSource returns the reader to use, the size if it is known, and a function to call when the
// put has ended.
func borrowSource(source io.Reader) (borrowed io.Reader, size uint64, giveBack func(stored bool)) {
	if buffer, isBuffer := source.(*bytes.Buffer); isBuffer {
		content := buffer.Bytes()
		return bytes.NewReader(content), 0, func(stored bool) {
			if stored {
				buffer.Next(len(content))
			}
		}
	}
	var start int64
	seeker, seeks := source.(io.Seeker)
	if seeks {
		var err error
		start, err = seeker.Seek(0, io.SeekCurrent)
		seeks = err == nil
	}
	watched, size := watchSource(source)
	counted := &countingReader{Reader: watched}
	return counted, size, func(stored bool) {
		if stored || counted.count == 0 {
			return
		}
		if seeks {
			if position, err := seeker.Seek(start, io.SeekStart); err == nil && position == start {
				return
			}
		}
		spend(source)
	}
}

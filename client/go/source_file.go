// This file reads a file up to its initial length, and notices if those bytes change meanwhile.

package rasputin

import (
	"hash"
	"hash/crc32"
	"io"
	"os"

	"google.golang.org/grpc/codes"
)

type sourceFile struct {
	file  *os.File
	first os.FileInfo
	start int64
	rest  io.Reader
	crc   hash.Hash32 // It covers what was read.
}

// watchSource returns the reader to use, and for a regular file how many bytes are left.
func watchSource(source io.Reader) (watched io.Reader, size uint64) {
	file, isFile := source.(*os.File)
	if !isFile {
		return source, 0
	}
	first, err := file.Stat()
	if err != nil || !first.Mode().IsRegular() {
		return source, 0
	}
	position, err := file.Seek(0, io.SeekCurrent)
	left := first.Size() - position
	if err != nil || left <= 0 { // The files of /proc have content but no size.
		return source, 0
	}
	crc := crc32.NewIEEE()
	rest := io.TeeReader(io.LimitReader(file, left), crc)
	return sourceFile{file: file, first: first, start: position, rest: rest, crc: crc}, uint64(left)
}

func (s sourceFile) Read(buffer []byte) (int, error) {
	n, err := s.rest.Read(buffer)
	if err == io.EOF {
		if changed := s.checkUnchanged(); changed != nil {
			return 0, changed
		}
	}
	return n, err
}

// checkUnchanged lets a file grow. It reads that one again, since it may have been written anew.
func (s sourceFile) checkUnchanged() error {
	size := s.first.Size()
	now, err := s.file.Stat()
	if err != nil || now.Size() == size && now.ModTime().Equal(s.first.ModTime()) {
		return err
	}
	again := crc32.NewIEEE()
	if _, err = io.Copy(again, io.NewSectionReader(s.file, s.start, size-s.start)); err != nil {
		return err
	}
	now, err = s.file.Stat() // An append changes the time before the size.
	if err != nil || now.Size() > size && again.Sum32() == s.crc.Sum32() {
		return err
	}
	return newError(codes.FailedPrecondition, ReasonFailedPrecondition,
		"the file has changed while it was read, and nothing was stored; put it again when its "+
			"writer has finished, or put a copy")
}

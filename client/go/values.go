// This file has the values that calls on keys take and return [L-9].

package rasputin

import (
	"bytes"
	"cmp"
	"time"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

// Version orders writes. A later write of a key has a greater version, and no write has 0.
type Version uint64

// Time returns about when the version was given, or will be.
func (v Version) Time() time.Time { return timeOf(uint64(v) >> 16) }

// Entry is the state of a key.
type Entry struct {
	// Key is the key.
	Key string
	// Found says that the key exists. If not, only Key and ReadVersion are set.
	Found bool
	// Value may be empty although the key exists.
	Value []byte
	// ValueOmitted says that the value is not available: the read asked only for keys, or it
	// belongs to a repeated commit that read too much to remember.
	ValueOmitted bool
	// Version is that of the last write.
	Version Version
	// Expires is the version from which on the key is absent, or 0.
	Expires Version
	// Lease is the client lease with which the key ends, or 0.
	Lease LeaseID
	// ReadVersion says up to which version the entry includes all changes. A wait takes it as
	// [After]. It is 0 in a batch and in a commit.
	ReadVersion Version
}

// SetResult says what a set has done.
type SetResult struct {
	// Version is that of the write.
	Version Version
	// Early says that the write is durable only at the leader so far, as its collection allows.
	Early bool
}

// CompareAndSetResult says whether the condition held, and what the key holds now.
type CompareAndSetResult struct {
	// Success says that the condition held and the value was written.
	Success bool
	// Found says that the key exists.
	Found bool
	// Version belongs to Value.
	Version Version
	// Value is the new value after a success, and otherwise the present one.
	Value []byte
	// ValueOmitted says that the value is not available, as in the answer to a repeat.
	ValueOmitted bool
}

// DeleteResult says what a delete has removed.
type DeleteResult struct {
	// Found says that the key existed. If not, nothing has changed.
	Found bool
	// Version is that of the removal.
	Version Version
	// PreviousVersion belongs to PreviousValue.
	PreviousVersion Version
	// PreviousValue is the value that was removed.
	PreviousValue []byte
	// ValueOmitted says that the previous value is not available, as in the answer to a repeat.
	ValueOmitted bool
}

func entryOf(key string, r *kvv1.GetResponse) Entry {
	return Entry{Key: key, Found: r.Found, Value: r.Value, ValueOmitted: r.ValueOmitted,
		Version: Version(r.Version), Expires: Version(r.Expires), Lease: LeaseID(r.LeaseId),
		ReadVersion: Version(r.ReadVersion)}
}

func setResultOf(r *kvv1.SetResponse) SetResult {
	return SetResult{Version: Version(r.Version), Early: r.Early}
}

func compareAndSetResultOf(r *kvv1.CasResponse) CompareAndSetResult {
	return CompareAndSetResult{Success: r.Success, Found: r.Found, Version: Version(r.Version),
		Value: r.Value, ValueOmitted: r.ValueOmitted}
}

func deleteResultOf(r *kvv1.DeleteResponse) DeleteResult {
	return DeleteResult{Found: r.Found, Version: Version(r.Version), ValueOmitted: r.ValueOmitted,
		PreviousVersion: Version(r.PreviousVersion), PreviousValue: r.PreviousValue}
}

// Interval is a part of the keys of a collection. The zero value has all keys.
type Interval struct {
	// Collection may be empty, which means the collection of the call.
	Collection string
	// Start is the first key. If it is empty, the interval begins with the collection.
	Start string
	// End is the first key behind the interval. If it is empty, the interval has no end.
	End string
}

// Prefix returns the interval of all keys that begin with prefix.
func Prefix(prefix string) Interval { return Interval{Start: prefix, End: prefixEnd(prefix)} }

func (i Interval) check() error {
	return cmp.Or(checkSize("start of the interval", len(i.Start), MaxKeyBytes),
		checkSize("end of the interval", len(i.End), MaxKeyBytes))
}

func (i Interval) isEmpty() bool { return i.End != "" && i.Start >= i.End }

func (i Interval) contains(key string) bool {
	return key >= i.Start && (i.End == "" || key < i.End)
}

// prefixEnd returns the first key behind all that have the prefix, or "" if there is none.
func prefixEnd(prefix string) string {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			return prefix[:i] + string([]byte{prefix[i] + 1})
		}
	}
	return ""
}

// keyAfter returns the next possible key, or "" if there is none.
func keyAfter(key string) string {
	if len(key) < MaxKeyBytes {
		return key + "\x00"
	}
	return prefixEnd(key)
}

// Condition is something that must hold for a key. The functions that begin with If make one.
type Condition struct {
	kind    conditionKind
	value   []byte
	version Version
	end     string
	rows    []keyVersion
}

type conditionKind uint8

const (
	ifValue conditionKind = iota + 1
	ifVersion
	ifAbsent
	ifPresent
	ifEntries
)

type keyVersion struct {
	key     string
	version Version
}

// IfValue holds if the key exists and has exactly this value.
func IfValue(value []byte) Condition { return Condition{kind: ifValue, value: bytes.Clone(value)} }

// IfVersion holds if the key exists and has this version. A call refuses the version 0, so use
// [IfAbsent] for a key that was not found.
func IfVersion(version Version) Condition { return Condition{kind: ifVersion, version: version} }

// IfAbsent holds if the key does not exist.
func IfAbsent() Condition { return Condition{kind: ifAbsent} }

// IfPresent holds if the key exists. Only a [Comparison] takes it.
func IfPresent() Condition { return Condition{kind: ifPresent} }

// IfEntries holds if the interval from the key up to end has exactly the keys and versions of these
// entries, which are at most 1,000 in ascending order. Only a [Comparison] takes it.
func IfEntries(end string, entries []Entry) Condition {
	rows := make([]keyVersion, len(entries))
	for i, entry := range entries {
		rows[i] = keyVersion{entry.Key, entry.Version}
	}
	return Condition{kind: ifEntries, end: end, rows: rows}
}

func (c Condition) check() error {
	switch c.kind {
	case 0:
		return invalid("the condition is missing; make one with IfVersion, IfValue or IfAbsent")
	case ifVersion:
		return checkNotZero("the expected version", c.version)
	}
	return checkSize("expected value", len(c.value), MaxValueBytes)
}

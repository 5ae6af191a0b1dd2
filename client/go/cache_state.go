// This file holds the entries of a cache, counts their bytes and frees those that have expired.

package rasputin

import "container/heap"

// An entry needs about so much memory beside its key and value.
const entryOverheadBytes = 128

type cached struct {
	Entry
	place int // It is the index in the expiries, if the entry expires.
}

type cacheState struct {
	entries  map[string]*cached
	expiries expiries
	bytes    int
	version  Version
}

func (s *cacheState) set(entry Entry) {
	s.erase(entry.Key)
	stored := &cached{Entry: entry}
	s.entries[entry.Key] = stored
	s.bytes += entryOverheadBytes + len(entry.Key) + len(entry.Value)
	if entry.Expires != 0 {
		heap.Push(&s.expiries, stored)
	}
}

func (s *cacheState) erase(key string) {
	old := s.entries[key]
	if old == nil {
		return
	}
	delete(s.entries, key)
	s.bytes -= entryOverheadBytes + len(key) + len(old.Value)
	if old.Expires != 0 {
		heap.Remove(&s.expiries, old.place)
	}
}

func (s *cacheState) apply(batch ChangeBatch) {
	for _, change := range batch.Changes {
		if change.Deleted {
			s.erase(change.Key)
		} else {
			s.set(Entry{Key: change.Key, Found: true, Value: change.Value, Version: change.Version,
				Expires: change.Expires, Lease: change.Lease})
		}
	}
	s.version = batch.CompleteTo
	// The change that reports an expiry may come later, and the row would count until then.
	for len(s.expiries) > 0 && s.expiries[0].Expires <= s.version {
		s.erase(s.expiries[0].Key)
	}
}

// expiries is a heap whose first entry expires first.
type expiries []*cached

func (e expiries) Len() int           { return len(e) }
func (e expiries) Less(i, j int) bool { return e[i].Expires < e[j].Expires }

func (e expiries) Swap(i, j int) {
	e[i], e[j] = e[j], e[i]
	e[i].place, e[j].place = i, j
}

func (e *expiries) Push(entry any) {
	entry.(*cached).place = len(*e)
	*e = append(*e, entry.(*cached))
}

func (e *expiries) Pop() any {
	last := len(*e) - 1
	entry := (*e)[last]
	(*e)[last], *e = nil, (*e)[:last]
	return entry
}

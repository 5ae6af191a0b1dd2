// This file remembers which node leads the range of a key, and says when to ask again. A node
// forwards what it does not lead, so no error reveals a stale route. It uses no network.

package rasputin

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"sync"
	"time"

	adminv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/admin/v1"
)

const (
	routeTrustTime = 500 * time.Millisecond
	// While nothing changes, so much time and this many requests lie between two lookups. The
	// first one waits too, because a connection to a leader costs more than a few calls save.
	timePerLookup = 10 * time.Millisecond
	usesPerLookup = 64
	// Leaders often move together, so after news this many lookups follow without those pauses.
	lookupsAfterNews = 16
	// They must do so within this time, or rare bursts would spend them all on their first key.
	timeAfterNews = 2 * time.Second
	// Beyond this size the client forgets all routes, and learns anew those that it uses.
	routeBytesMax = 16 << 20
)

type route struct {
	Interval
	address string // It is empty if the leader is unknown.
	due     time.Time
}

func (r route) bytes() int { return 128 + len(r.Collection) + len(r.Start) + len(r.End) }

// routeOf returns the route in the answer to a lookup.
func routeOf(collection string, response *adminv1.LookupRangeResponse) route {
	described := response.GetRoute().GetRange()
	// A bound in another collection does not limit this one.
	userKey := func(full []byte) string {
		if len(full) < 8 || binary.BigEndian.Uint64(full) != described.GetCollectionId() {
			return ""
		}
		return string(full[8:])
	}
	r := route{Interval: Interval{collection, userKey(described.GetStartKey()),
		userKey(described.GetEndKey())}}
	for _, store := range response.Stores {
		if store.StoreId == response.GetRoute().GetLeaderStoreId() {
			r.address, _ = parseEndpoint(store.ClientAddress)
		}
	}
	return r
}

// routes is safe for concurrent use, and its zero value is ready.
type routes struct {
	mu    sync.Mutex
	all   []route // They are ordered by collection and start, and do not overlap.
	bytes int

	lookingUp bool
	alert     bool // The last lookups have brought news.
	eager     int  // This many further ones must bring none before that ends.
	uses      int
	lookedUp  time.Time
	newsAt    time.Time
}

// behind returns the index of the first route that begins behind the key.
func (r *routes) behind(collection, key string) int {
	return sort.Search(len(r.all), func(i int) bool {
		if r.all[i].Collection != collection {
			return r.all[i].Collection > collection
		}
		return r.all[i].Start > key
	})
}

// find returns the address of the leader, if it is known. With lookUp, the caller must ask for the
// key's route, and then call endLookup.
func (r *routes) find(collection, key string, now time.Time) (address string, lookUp bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var due time.Time
	if i := r.behind(collection, key) - 1; i >= 0 && r.all[i].Collection == collection &&
		r.all[i].contains(key) {
		address, due = r.all[i].address, r.all[i].due
	}
	r.uses = min(r.uses+1, usesPerLookup)
	if r.lookingUp || now.Before(due) ||
		!r.alert && (r.uses < usesPerLookup || now.Sub(r.lookedUp) < timePerLookup) {
		return address, false
	}
	r.lookingUp, r.alert, r.uses, r.lookedUp = true, false, 0, now
	return address, true
}

func (r *routes) endLookup() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lookingUp = false
}

// learn replaces the routes that overlap the new one.
func (r *routes) learn(fresh route, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bytes > routeBytesMax {
		r.all, r.bytes = nil, 0
	}
	overlaps := func(i int) bool {
		old := r.all[i]
		return old.Collection == fresh.Collection &&
			(old.contains(fresh.Start) || fresh.contains(old.Start))
	}
	from := r.behind(fresh.Collection, fresh.Start)
	if from > 0 && overlaps(from-1) {
		from--
	}
	to := from
	for ; to < len(r.all) && overlaps(to); to++ {
		r.bytes -= r.all[to].bytes()
	}
	r.eager = max(r.eager-1, 0)
	known := to == from+1 && r.all[from].Interval == fresh.Interval &&
		r.all[from].address == fresh.address
	if !known {
		r.eager, r.newsAt = lookupsAfterNews, now
	}
	r.alert = r.eager > 0 && now.Sub(r.newsAt) < timeAfterNews
	fresh.due = now.Add(routeTrustTime)
	r.all = slices.Replace(r.all, from, to, fresh)
	r.bytes += fresh.bytes()
}

// A target is the key at whose leader a request is served best. Without a key, any node will do.
type target struct{ collection, key string }

func (s *settings) target(key string) target {
	if s.at != 0 || s.stalenessMs != 0 { // Any replica can answer.
		return target{}
	}
	return target{cmp.Or(s.collection, "default"), key}
}

// Where the keys of a history lie. A slot has a few places, and between any two of them a range may
// begin; each history of a slot has keys of its own at these places. So a scan of the slot crosses
// several ranges, most of them nearly empty, and no late write of one history meets the next.
package main

import (
	"bytes"
	"fmt"
)

type layout struct {
	slot    int
	history int
}

// boundary is where the range of a place may begin; that of placesPerHistory ends the slot.
func boundary(slot, place int) []byte {
	return []byte(fmt.Sprintf("slot%03d/%d/", slot, place))
}

func (l layout) key(place int) []byte {
	return append(boundary(l.slot, place), fmt.Sprintf("%08d", l.history)...)
}

// placeOf finds a row's place; false: the key is of another history of the slot.
func (l layout) placeOf(key []byte) (int, bool) {
	for place := 0; place < placesPerHistory; place++ {
		if bytes.Equal(key, l.key(place)) {
			return place, true
		}
	}
	return 0, false
}

// covered says which places have their keys in [start, end): the first, and the one behind the last.
func (l layout) covered(start, end []byte) (int, int) {
	first, behind := 0, 0
	for place := 0; place < placesPerHistory; place++ {
		key := l.key(place)
		if bytes.Compare(start, key) <= 0 && bytes.Compare(key, end) < 0 {
			if behind == 0 {
				first = place
			}
			behind = place + 1
		}
	}
	return first, behind
}

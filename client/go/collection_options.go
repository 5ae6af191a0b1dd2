// This file has the options of collections.

package rasputin

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
)

// CollectionOptions are the settings of a collection. A zero field means the default, or no limit.
type CollectionOptions struct {
	// ReplicationFactor is the number of voting replicas of each range: 1, 3, 5 or 7.
	ReplicationFactor uint32
	// Split says when a range splits.
	Split SplitThresholds
	// RequiredLabels are those that a store needs in order to hold a replica.
	RequiredLabels map[string]string
	// HistoryRetention keeps replaced and deleted values readable for so long.
	HistoryRetention time.Duration
	// RealTimeOrder makes answers wait, so that versions follow real time.
	RealTimeOrder bool
	// Durability says when writes are answered.
	Durability Durability
	// QuotaBytes refuses writes that add data while one copy of the data is larger.
	QuotaBytes uint64
	// Retention is the age at which a log trims records, and a keyspace compacts changes.
	Retention time.Duration
	// RetentionBytes is the size beyond which a partition of a log is trimmed.
	RetentionBytes uint64
	// Partitions is the number of partitions in each stream of a log. It cannot change.
	Partitions uint32
	// Keep is the time that readers of a replaced or deleted object get to finish.
	Keep time.Duration
	// Levels are the resolutions of time series, from fine to coarse. Only their Keep can change.
	Levels []Level
	// ResourceAttributes are the attributes of OpenTelemetry's resources that become labels.
	ResourceAttributes []string
	// Keyspace is for [TypeEtcd].
	Keyspace KeyspaceOptions
	// LeaderLabels are those of the stores that lead whenever they can, such as one zone.
	LeaderLabels map[string]string
}

// Durability says when the writes of a collection are answered.
type Durability int32

const (
	// DurabilityQuorum waits for a quorum, as the zero value does.
	DurabilityQuorum = Durability(typev1.Durability_DURABILITY_QUORUM)
	// DurabilityAsync allows leader-only acknowledgements, whose writes are lost if the leader
	// fails at once.
	DurabilityAsync = Durability(typev1.Durability_DURABILITY_ASYNC)
)

// SplitThresholds are the size and the loads at which a range splits.
type SplitThresholds struct {
	// SizeBytes is the size of its data.
	SizeBytes uint64
	// RequestsPerSecond counts reads and writes together.
	RequestsPerSecond uint64
	// CPUMillicores counts thousandths of a core.
	CPUMillicores uint64
	// ReadBytesPerSecond and WrittenBytesPerSecond count what reads return and writes bring.
	ReadBytesPerSecond, WrittenBytesPerSecond uint64
}

// Level is one resolution of time series.
type Level struct {
	// Interval is the time that a cell covers.
	Interval time.Duration
	// Keep is the age at which a cell moves to the next level, or is deleted. With 0 it stays.
	Keep time.Duration
	// BucketsJoined says how many buckets of a histogram count as one.
	BucketsJoined uint32
}

// KeyspaceOptions are the port and the limits of a collection of [TypeEtcd].
type KeyspaceOptions struct {
	// SlotNumber chooses among the nodes' --etcd-ports, and counts from 1.
	SlotNumber uint32
	// ClientURLs replace the nodes' own in the list of members.
	ClientURLs []string
	// RequestBytesMax is the size of the largest request.
	RequestBytesMax uint64
	// OperationsMax is the number of operations in the largest transaction.
	OperationsMax uint32
}

// WithCollectionOptions gives a new collection these options.
func WithCollectionOptions(o CollectionOptions) Option {
	return Option{"WithCollectionOptions", creationOption, nil, func(s *settings) { s.creation = &o }}
}

func collectionOptionsOf(stored *typev1.CollectionOptions) CollectionOptions {
	if stored == nil {
		return CollectionOptions{}
	}
	s, k := stored.Split, stored.Keyspace
	o := CollectionOptions{
		ReplicationFactor:  stored.ReplicationFactor,
		RequiredLabels:     stored.Placement.GetRequiredLabels(),
		LeaderLabels:       stored.Placement.GetLeaderLabels(),
		HistoryRetention:   durationOf(stored.HistoryRetentionMs),
		RealTimeOrder:      stored.RealTimeOrder,
		Durability:         Durability(stored.Durability),
		QuotaBytes:         stored.QuotaBytes,
		Retention:          durationOf(stored.RetentionMs),
		RetentionBytes:     stored.RetentionBytes,
		Partitions:         stored.Partitions,
		Keep:               durationOf(stored.KeepMs),
		ResourceAttributes: stored.ResourceAttributes,
		Split: SplitThresholds{s.GetSizeBytes(), s.GetRequestsPerSecond(), s.GetCpuMillicores(),
			s.GetReadBytesPerSecond(), s.GetWrittenBytesPerSecond()},
		Keyspace: KeyspaceOptions{k.GetSlotNumber(), k.GetClientUrls(), k.GetRequestBytesMax(),
			k.GetOperationsMax()},
	}
	for _, l := range stored.Levels {
		o.Levels = append(o.Levels,
			Level{durationOf(l.IntervalMs), durationOf(l.KeepMs), l.BucketsJoined})
	}
	return o
}

// writeTo edits the message in place, so that an update keeps what this library does not know.
func (o *CollectionOptions) writeTo(stored *typev1.CollectionOptions) (err error) {
	setTime := func(ms *uint64, what string, wanted time.Duration) {
		if durationOf(*ms) != wanted { // A stored time may be too long for a Duration.
			*ms, err = milliseconds(wanted), cmp.Or(err, checkNotNegative(what, wanted))
		}
	}
	setTime(&stored.HistoryRetentionMs, "HistoryRetention", o.HistoryRetention)
	setTime(&stored.RetentionMs, "Retention", o.Retention)
	setTime(&stored.KeepMs, "Keep", o.Keep)
	stored.ReplicationFactor, stored.Partitions = o.ReplicationFactor, o.Partitions
	stored.RealTimeOrder, stored.Durability = o.RealTimeOrder, typev1.Durability(o.Durability)
	stored.QuotaBytes, stored.RetentionBytes = o.QuotaBytes, o.RetentionBytes
	stored.ResourceAttributes = o.ResourceAttributes
	levels := make([]*typev1.Level, len(o.Levels))
	copy(levels, stored.Levels)
	for i, wanted := range o.Levels {
		l := present(&levels[i])
		setTime(&l.IntervalMs, "the Interval of a level", wanted.Interval)
		setTime(&l.KeepMs, "the Keep of a level", wanted.Keep)
		l.BucketsJoined = wanted.BucketsJoined
	}
	stored.Levels = levels
	if stored.Placement != nil || len(o.RequiredLabels) > 0 || len(o.LeaderLabels) > 0 {
		p := present(&stored.Placement)
		p.RequiredLabels, p.LeaderLabels = o.RequiredLabels, o.LeaderLabels
	}
	if wanted := o.Split; stored.Split != nil || wanted != (SplitThresholds{}) {
		s := present(&stored.Split)
		s.SizeBytes, s.RequestsPerSecond = wanted.SizeBytes, wanted.RequestsPerSecond
		s.CpuMillicores, s.ReadBytesPerSecond = wanted.CPUMillicores, wanted.ReadBytesPerSecond
		s.WrittenBytesPerSecond = wanted.WrittenBytesPerSecond
	}
	if wanted := o.Keyspace; stored.Keyspace != nil || len(wanted.ClientURLs) > 0 ||
		wanted.SlotNumber != 0 || wanted.RequestBytesMax != 0 || wanted.OperationsMax != 0 {
		k := present(&stored.Keyspace)
		k.SlotNumber, k.ClientUrls = wanted.SlotNumber, wanted.ClientURLs
		k.RequestBytesMax, k.OperationsMax = wanted.RequestBytesMax, wanted.OperationsMax
	}
	return err
}

// present returns the message in a field, which it fills if there is none.
func present[M any](field **M) *M {
	if *field == nil {
		*field = new(M)
	}
	return *field
}

// unmetOptions names the fields that are asked for, but stored with another value.
func unmetOptions(asked, stored protoreflect.Message) (names []string) {
	for field, value := range asked.Range {
		if inner, ok := value.Interface().(protoreflect.Message); ok {
			names = append(names, unmetOptions(inner, stored.Get(field).Message())...)
		} else if !value.Equal(stored.Get(field)) {
			names = append(names, string(field.Name()))
		}
	}
	slices.Sort(names)
	return names
}

// This file has the options of calls.

package rasputin

import (
	"cmp"
	"maps"
	"slices"
	"time"

	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
)

// An Option changes one call. Each method lists the options that it takes, and refuses others with
// [ErrInvalidArgument]. All methods that take a context also take [WithTimeout].
type Option struct {
	name  string
	kind  optionKinds
	err   error
	apply func(*settings)
}

type optionKinds uint64

const (
	timeoutOption optionKinds = 1 << iota
	collectionOption
	atOption
	stalenessOption
	readIndexOption
	atLeastOption
	expiryOption
	leaseOption
	quorumOption
	limitOption
	keysOnlyOption
	pageSizeOption
	snapshotOption
	holdOption
	afterOption
	byKeyOption
	maxWaitOption
	partitionsOption
	partitionOption
	expectedOffsetOption
	logReadOption
	conditionOption
	attributesOption
	byteRangeOption
	skipTrimmedOption
	holderOption
	maxBytesOption
	spreadOption
	reverseOption
	processingOption
	creationOption
	recordTimeOption
	beyondEndOption
	groupOption
	appendedOption
	patternOption
	keepExpiryOption
	idempotencyOption
	repeatedOption
	readOnlyOption
	unorderedOption
	eachPageOption
	allowEmptyOption
	allowDeletionOption
	onStartOption
	afterVersionOption
	positionOption
	previousOption
	subscriberOption

	readOptions = collectionOption | atOption | stalenessOption | readIndexOption | atLeastOption
)

// settings is what the options of a call add up to.
type settings struct {
	given optionKinds
	plan  plan

	collection                         string
	at, atLeast, after, lease, limit   uint64
	stalenessMs, expiryMs, holdMs      uint64
	consistency                        typev1.Consistency
	durability                         typev1.Durability
	maxWait, processing                time.Duration
	pageSize, partition, partitions    int
	snapshotVersion                    *Version
	expectedOffset, offset, byteLength uint64
	recordTimeMs                       uint64
	group, subscriber                  string
	positions                          []string
	creation                           *CollectionOptions
	appended                           *[]LogAppended
	repeated                           *bool
	idempotencyKey                     string
	readCollections                    []string
	patterns                           []labelPattern
	holder                             []byte
	maxBytes                           int
	log                                *logSettings
	object                             *objectSettings
}

func (s *settings) has(kind optionKinds) bool { return s.given&kind != 0 }

// with returns the settings after the options, of which only the allowed kinds may occur.
func (s settings) with(options []Option, call string, allowed optionKinds) (settings, error) {
	if len(options) == 0 {
		return s, nil
	}
	changed := s // Only this copy escapes to the heap.
	for _, option := range options {
		if option.kind&^allowed != 0 {
			return s, invalid("%s does not take the option %s", call, option.name)
		}
		if option.err != nil {
			return s, option.err
		}
		changed.given |= option.kind
		if option.apply != nil {
			option.apply(&changed)
		}
	}
	if changed.has(keepExpiryOption) && changed.has(leaseOption) {
		return s, invalid("WithKeepExpiry also keeps the key's lease; leave it or WithLease out")
	}
	return changed, nil
}

func (c *Client) settings(options []Option, call string, allowed optionKinds) (settings, error) {
	defaults := settings{collection: c.config.Collection,
		plan: plan{timeout: c.config.Timeout, attemptTimeout: c.config.AttemptTimeout}}
	s, err := defaults.with(options, call, allowed|timeoutOption)
	s.plan.stale = s.stalenessMs != 0
	return s, err
}

// deliveryTimeout returns the time of a producer's batch or a pipeline's operation [L-19].
func (c *Client) deliveryTimeout(s *settings) time.Duration {
	if s.has(timeoutOption) {
		return s.plan.timeout
	}
	return c.delivery
}

// checkNotZero keeps a condition from being dropped, since the API takes 0 for none [L-9].
func checkNotZero[N ~uint64](what string, number N) error {
	if number == 0 {
		return invalid("%s must not be 0", what)
	}
	return nil
}

// WithTimeout replaces [Config.Timeout] for this call. An earlier deadline of the context still
// applies.
func WithTimeout(timeout time.Duration) Option {
	var err error
	if timeout <= 0 {
		err = invalid("the timeout must be positive, but is %v", timeout)
	}
	return Option{"WithTimeout", timeoutOption, err, func(s *settings) { s.plan.timeout = timeout }}
}

// InCollection replaces [Config.Collection] for this call or operation. The name must not be empty.
func InCollection(name string) Option {
	var err error
	if name == "" {
		err = invalid("the name of InCollection is empty")
	}
	return Option{"InCollection", collectionOption, err, func(s *settings) { s.collection = name }}
}

// At reads the state at a version, which a snapshot or the collection's history must hold.
func At(version Version) Option {
	return Option{"At", atOption, checkNotZero("the version of At", version),
		func(s *settings) { s.at = uint64(version) }}
}

// AtLeast waits until the data has passed a version, such as that of a leader-only acknowledgement.
func AtLeast(version Version) Option {
	return Option{"AtLeast", atLeastOption, nil, func(s *settings) { s.atLeast = uint64(version) }}
}

// WithStaleness lets any replica answer from a state that is at most this old.
func WithStaleness(age time.Duration) Option {
	return Option{"WithStaleness", stalenessOption, checkNotNegative("the staleness", age),
		func(s *settings) { s.stalenessMs = milliseconds(age) }}
}

// WithReadIndex makes the leader ask a quorum, so that the read relies on no clock.
func WithReadIndex() Option {
	return Option{"WithReadIndex", readIndexOption, nil,
		func(s *settings) { s.consistency = typev1.Consistency_CONSISTENCY_READ_INDEX }}
}

// WithTTL lets a value or an object expire after this time. With 0 it never expires. For a lock or
// a member of a group, it is the time to live of the lease, which is at least a second.
func WithTTL(ttl time.Duration) Option {
	return Option{"WithTTL", expiryOption, checkNotNegative("the time to live", ttl),
		func(s *settings) { s.expiryMs = milliseconds(ttl) }}
}

// WithLease deletes the key when this client lease ends.
func WithLease(id LeaseID) Option {
	return Option{"WithLease", leaseOption, checkNotZero("the lease", id),
		func(s *settings) { s.lease = uint64(id) }}
}

// WithKeepExpiry lets a key that exists keep its expiry and its lease. [WithTTL] then applies only
// if the write creates the key. Without that, [Client.Set] refuses an absent key with
// [ErrFailedPrecondition]. It excludes [WithLease].
func WithKeepExpiry() Option { return Option{name: "WithKeepExpiry", kind: keepExpiryOption} }

// WithQuorum waits for a quorum even in a collection that allows leader-only acknowledgements.
func WithQuorum() Option {
	return Option{"WithQuorum", quorumOption, nil,
		func(s *settings) { s.durability = typev1.Durability_DURABILITY_QUORUM }}
}

// WithLimit ends a scan after this many keys, or a read of a log after this many offsets. With 0
// there is no limit.
func WithLimit(count int) Option {
	return Option{"WithLimit", limitOption, checkNotNegative("the limit", count),
		func(s *settings) { s.limit = uint64(count) }}
}

// WithKeysOnly leaves the values out of a scan or a subscription.
func WithKeysOnly() Option { return Option{name: "WithKeysOnly", kind: keysOnlyOption} }

// WithReverse makes a scan descend from the end of its interval, where [WithLimit] then begins.
func WithReverse() Option { return Option{name: "WithReverse", kind: reverseOption} }

// WithPageSize makes a scan fetch at most this many keys at a time. The default and the most is
// 1,000.
func WithPageSize(count int) Option {
	return Option{"WithPageSize", pageSizeOption, checkNotNegative("the size of a page", count),
		func(s *settings) { s.pageSize = count }}
}

// WithEachPage reads each page of a scan at a moment of its own, so the cluster keeps no old values
// for it. Such a scan can show a part of a transaction.
func WithEachPage() Option { return Option{name: "WithEachPage", kind: eachPageOption} }

// WithSnapshot keeps the version of a scan readable for ten minutes after its end, for [At] and
// [AfterVersion]. Unless version is nil, the scan stores it there before its first entry, also if
// it finds none.
func WithSnapshot(version *Version) Option {
	return Option{"WithSnapshot", snapshotOption, nil,
		func(s *settings) { s.snapshotVersion = version }}
}

// WithHold keeps a snapshot readable for this time. The default is a minute, and the most is ten.
func WithHold(hold time.Duration) Option {
	return Option{"WithHold", holdOption, checkNotNegative("the hold", hold),
		func(s *settings) { s.holdMs = milliseconds(hold) }}
}

// After makes a wait ask for a change above a version. Leave it out to begin "from now on". A call
// refuses the version 0, which would skip all earlier changes. A subscription takes [AfterPosition]
// or [AfterVersion] instead.
func After(version Version) Option {
	return Option{"After", afterOption, checkNotZero("the version of After", version),
		func(s *settings) { s.after = uint64(version) }}
}

// AfterVersion begins a subscription above a version, such as that of a snapshot. A version does
// not say which cluster gave it, so save [ChangeBatch.Position] in order to resume later.
func AfterVersion(version Version) Option {
	return Option{"AfterVersion", afterVersionOption,
		checkNotZero("the version of AfterVersion", version),
		func(s *settings) { s.after = uint64(version) }}
}

// AfterPosition goes on behind a saved position. A subscription and a new subscriber take one
// [ChangeBatch.Position]. A read of a log takes at most one [StoredRecord.Position] for each
// partition. A position of another cluster, collection or history gives [ErrHistoryGone].
func AfterPosition(positions ...string) Option {
	var err error
	if positions = slices.Clone(positions); len(positions) == 0 || slices.Contains(positions, "") {
		err = invalid("the position is empty; pass that of a batch or a record, or leave " +
			"AfterPosition out")
	}
	return Option{"AfterPosition", positionOption, err,
		func(s *settings) { s.positions = append(s.positions, positions...) }}
}

// WithPrevious makes a subscription deliver [Change.Previous]. Only a collection of keys allows it.
func WithPrevious() Option { return Option{name: "WithPrevious", kind: previousOption} }

// WithOrderByKey orders only the changes of each key, so that no range waits for another. Changes
// above [ChangeBatch.CompleteTo] may then come, and may come again after a break.
func WithOrderByKey() Option { return Option{name: "WithOrderByKey", kind: byKeyOption} }

// WithMaxWait ends a wait for a change after this time without an error, and a wait for a lock with
// [ErrNotAcquired].
func WithMaxWait(wait time.Duration) Option {
	return Option{"WithMaxWait", maxWaitOption, checkNotNegative("the wait", wait),
		func(s *settings) { s.maxWait = wait }}
}

// WithPartitions gives each stream of a new log collection this many partitions. The default is
// one.
func WithPartitions(count int) Option {
	return Option{"WithPartitions", partitionsOption,
		cmp.Or(checkNotNegative("the number of partitions", count), checkPartition(count)),
		func(s *settings) { s.partitions = count }}
}

type objectSettings struct {
	condition   *Condition
	contentType string
	metadata    map[string]string
}

func objectOption(name string, kind optionKinds, err error, apply func(*objectSettings)) Option {
	return Option{name, kind, err, func(s *settings) {
		s.object = cmp.Or(s.object, &objectSettings{})
		apply(s.object)
	}}
}

// WithCondition writes or deletes an object only if the condition holds. Both take [IfVersion], and
// a write also takes [IfAbsent].
func WithCondition(condition Condition) Option {
	return objectOption("WithCondition", conditionOption, condition.check(),
		func(s *objectSettings) { s.condition = &condition })
}

// WithContentType says what kind of content an object has, such as "image/png".
func WithContentType(contentType string) Option {
	return objectOption("WithContentType", attributesOption, nil,
		func(s *objectSettings) { s.contentType = contentType })
}

// WithMetadata stores further texts with an object.
func WithMetadata(metadata map[string]string) Option {
	metadata = maps.Clone(metadata)
	return objectOption("WithMetadata", attributesOption, nil,
		func(s *objectSettings) { s.metadata = metadata })
}

// WithByteRange reads at most length bytes of an object, from an offset on. A length of 0 means all
// bytes up to the end.
func WithByteRange(offset, length int64) Option {
	return Option{"WithByteRange", byteRangeOption,
		cmp.Or(checkNotNegative("the offset", offset), checkNotNegative("the length", length)),
		func(s *settings) { s.offset, s.byteLength = uint64(offset), uint64(length) }}
}

// This file has the fields of commands, and turns them into arguments of the library.

package main

import (
	"encoding/base64"
	"encoding/json"
	"log"
	"strconv"
	"time"

	rasputin "rasputin.example/rasputin.git/client/go"
)

// binary is a string that JSON holds in base64.
type binary string

func (b *binary) UnmarshalText(text []byte) error {
	decoded, err := base64.StdEncoding.AppendDecode(nil, text)
	*b = binary(decoded)
	return err
}

type milliseconds float64

func (m *milliseconds) duration() time.Duration {
	if m == nil {
		return 0
	}
	return time.Duration(float64(*m) * float64(time.Millisecond))
}

// A command has the fields of all operations. A pointer is nil if its field is missing.
type command struct {
	Op, Collection, Group, Path, Metric string
	Subscriber                          *string
	After                               json.RawMessage
	Key, Start, End, Stream, Name       binary
	Prefix, Delimiter                   *binary
	Value, Data, Holder                 []byte
	Endpoints                           []string
	Type                                rasputin.CollectionType
	Count, Attempts, Back               int
	Amount, Skip                        int64
	Before                              uint64
	Limit, Partition, Partitions        *int
	Offset, Length                      int64
	Quorum, Snapshot, Follow, Spread    bool
	Absent, Present, Routing, Campaign  bool
	Keys                                []binary
	Collections                         []string
	Swallow, Unordered, Unread          bool
	Stray                               string
	Reverse, Observed, Previous         bool
	Options                             json.RawMessage
	Metadata                            map[string]string
	Quantiles                           []float64
	Conditions                          []labelCondition
	Records                             []record
	Cells                               []cell

	Operations, Otherwise, Comparisons, Steps, Commands, Appends []command

	At              *rasputin.Version `json:"at,string"`
	AfterVersion    *rasputin.Version `json:"after_version,string"`
	Version         *rasputin.Version `json:"version,string"`
	AtLeastVersion  *rasputin.Version `json:"at_least_version,string"`
	ExpectedVersion *rasputin.Version `json:"expected_version,string"`
	Lease           *rasputin.LeaseID `json:"lease,string"`
	Claim           uint64            `json:"claim,string"`

	TimeoutMs        *milliseconds `json:"timeout_ms"`
	AttemptTimeoutMs *milliseconds `json:"attempt_timeout_ms"`
	SilenceTimeoutMs *milliseconds `json:"silence_timeout_ms"`
	CancelAfterMs    *milliseconds `json:"cancel_after_ms"`
	StalenessMs      *milliseconds `json:"staleness_ms"`
	ExpiresAfterMs   *milliseconds `json:"expires_after_ms"`
	HoldMs           *milliseconds `json:"hold_ms"`
	WaitMs           *milliseconds `json:"wait_ms"`
	TTLMs            *milliseconds `json:"ttl_ms"`
	ProcessingMs     *milliseconds `json:"processing_timeout_ms"`
	StepMs           *milliseconds `json:"step_ms"`

	CertsDir       string   `json:"certs_dir"`
	TokenFile      string   `json:"token_file"`
	Tag            string   `json:"tag"`
	UsualRouting   bool     `json:"usual_routing"`
	CloseClient    bool     `json:"close_client"`
	HandBack       bool     `json:"hand_back"`
	ReadIndex      bool     `json:"read_index"`
	ExpectedValue  []byte   `json:"expected_value"`
	ExpectedAbsent bool     `json:"expected_absent"`
	KeysOnly       bool     `json:"keys_only"`
	PageSize       *int     `json:"page_size"`
	BytesMax       *int     `json:"bytes_max"`
	ByKey          bool     `json:"by_key"`
	ExpectedOffset *uint64  `json:"expected_offset"`
	NextOffset     uint64   `json:"next_offset"`
	SkipTrimmed    bool     `json:"skip_trimmed"`
	FromOffset     *uint64  `json:"from_offset"`
	FromTimeMs     *int64   `json:"from_time_ms"`
	FromEnd        bool     `json:"from_end"`
	FromGroup      *string  `json:"from_group"`
	ContentType    *string  `json:"content_type"`
	FailAfter      *int64   `json:"fail_after"`
	FromMs         int64    `json:"from_ms"`
	ToMs           int64    `json:"to_ms"`
	GroupBy        []string `json:"group_by"`
	MetricPrefix   string   `json:"metric_prefix"`
	DryRun         bool     `json:"dry_run"`
	TimeMs         int64    `json:"time_ms"`
	BeyondEnd      bool     `json:"beyond_end"`
	WithBuckets    bool     `json:"with_buckets"`
	KeepExpiry     bool     `json:"keep_expiry"`
	EachPage       bool     `json:"each_page"`
	AllowEmpty     bool     `json:"allow_empty"`
	AllowDeletion  bool     `json:"allow_deletion"`
	ReadOnly       bool     `json:"read_only"`
	IdempotencyKey *string  `json:"idempotency_key"`
}

type record struct {
	Key     binary
	Value   []byte
	Headers [][2][]byte
}

type cell struct {
	Metric    string
	Labels    map[string]string
	TimeMs    int64 `json:"time_ms"`
	Values    []float64
	Histogram rasputin.Histogram
}

type options = []rasputin.Option

func optional[T any](all options, field *T, option func(T) rasputin.Option) options {
	if field == nil {
		return all
	}
	return append(all, option(*field))
}

func timed(all options, field *milliseconds, option func(time.Duration) rasputin.Option) options {
	if field == nil {
		return all
	}
	return append(all, option(field.duration()))
}

func flagged(all options, field bool, option func() rasputin.Option) options {
	if !field {
		return all
	}
	return append(all, option())
}

func (c *command) timeout() options { return timed(nil, c.TimeoutMs, rasputin.WithTimeout) }

func (c *command) inCollection() options {
	if c.Collection == "" {
		return c.timeout()
	}
	return append(c.timeout(), rasputin.InCollection(c.Collection))
}

// guarantees returns the options that all types of collections share.
func (c *command) guarantees() options {
	all := optional(c.timeout(), c.At, rasputin.At)
	all = optional(all, c.AtLeastVersion, rasputin.AtLeast)
	all = timed(all, c.StalenessMs, rasputin.WithStaleness)
	all = flagged(all, c.ReadIndex, rasputin.WithReadIndex)
	all = optional(all, c.IdempotencyKey, rasputin.WithIdempotencyKey)
	return flagged(all, c.Quorum, rasputin.WithQuorum)
}

// after adds the field of that name, which is a version, a position or a list of positions.
func (c *command) after(all options) options {
	if c.After == nil {
		return all
	}
	texts := make([]string, 1)
	if json.Unmarshal(c.After, &texts[0]) != nil && json.Unmarshal(c.After, &texts) != nil {
		log.Fatalf("after is neither text nor a list of texts: %s", c.After)
	}
	if c.Op != "wait_for_change" {
		return append(all, rasputin.AfterPosition(texts...))
	}
	version, err := strconv.ParseUint(texts[0], 10, 64)
	if err != nil {
		log.Fatal(err)
	}
	return append(all, rasputin.After(rasputin.Version(version)))
}

// keyOptions returns all options of a command on keys.
func (c *command) keyOptions() options {
	all := c.after(append(c.inCollection(), c.guarantees()...))
	all = optional(all, c.AfterVersion, rasputin.AfterVersion)
	all = flagged(all, c.Previous, rasputin.WithPrevious)
	all = optional(all, c.Lease, rasputin.WithLease)
	all = optional(all, c.Limit, rasputin.WithLimit)
	all = optional(all, c.PageSize, rasputin.WithPageSize)
	all = timed(all, c.ExpiresAfterMs, rasputin.WithTTL)
	all = timed(all, c.HoldMs, rasputin.WithHold)
	all = timed(all, c.WaitMs, rasputin.WithMaxWait)
	all = flagged(all, c.KeepExpiry, rasputin.WithKeepExpiry)
	all = flagged(all, c.ReadOnly,
		func() rasputin.Option { return rasputin.WithReadOnly(c.Collections...) })
	all = flagged(all, c.EachPage, rasputin.WithEachPage)
	all = flagged(all, c.Reverse, rasputin.WithReverse)
	all = flagged(all, c.KeysOnly, rasputin.WithKeysOnly)
	all = flagged(all, c.ByKey, rasputin.WithOrderByKey)
	return flagged(all, c.Snapshot, func() rasputin.Option { return rasputin.WithSnapshot(nil) })
}

func (c *command) prefix() string { return string(valueOf(c.Prefix)) }

func (c *command) interval() rasputin.Interval {
	if c.Prefix != nil {
		return rasputin.Prefix(c.prefix())
	}
	return rasputin.Interval{Start: string(c.Start), End: string(c.End)}
}

func (c *command) expectation() rasputin.Condition {
	return conditionOf(c.ExpectedValue, c.ExpectedVersion, c.ExpectedAbsent)
}

func (c command) comparison() rasputin.Comparison {
	condition := conditionOf(c.Value, c.Version, c.Absent)
	if c.Present {
		condition = rasputin.IfPresent()
	}
	return rasputin.Comparison{Collection: c.Collection, Key: string(c.Key), Condition: condition}
}

func conditionOf(value []byte, version *rasputin.Version, absent bool) rasputin.Condition {
	switch {
	case value != nil:
		return rasputin.IfValue(value)
	case version != nil:
		return rasputin.IfVersion(*version)
	case absent:
		return rasputin.IfAbsent()
	}
	return rasputin.Condition{}
}

func (c *command) position() rasputin.LogPosition {
	return rasputin.LogPosition{Collection: c.Collection, Stream: string(c.Stream),
		Partition: c.Partition, Group: c.Group, NextOffset: c.NextOffset, Claim: c.Claim,
		ExpectedOffset: c.ExpectedOffset}
}

func valueOf[T any](field *T) (value T) {
	if field != nil {
		return *field
	}
	return value
}

func timeOf(unixMilliseconds int64) time.Time {
	if unixMilliseconds == 0 {
		return time.Time{}
	}
	return time.UnixMilli(unixMilliseconds)
}

type labelCondition struct {
	rasputin.LabelCondition
	Pattern string
}

// where returns the conditions with values, and the call's options with the patterns.
func (c *command) where() (where []rasputin.LabelCondition, all []rasputin.Option) {
	all = c.guarantees()
	for _, one := range c.Conditions {
		switch {
		case one.Pattern == "":
			where = append(where, one.LabelCondition)
		case one.Negated:
			all = append(all, rasputin.WhereNotMatches(one.Label, one.Pattern))
		default:
			all = append(all, rasputin.WhereMatches(one.Label, one.Pattern))
		}
	}
	return where, all
}

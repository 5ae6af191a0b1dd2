// This file runs the commands that create, describe, change and drop collections.

package main

import (
	"context"
	"encoding/json"
	"log"
	"time"

	rasputin "rasputin.example/rasputin.git/client/go"
)

func (d *driver) catalog(ctx context.Context, c *command) (any, error) {
	switch c.Op {
	case "create_collection":
		var wanted rasputin.CollectionOptions
		c.changeOptions(&wanted)
		all := optional(c.timeout(), c.Partitions, rasputin.WithPartitions)
		all = append(all, rasputin.WithCollectionOptions(wanted))
		return nil, d.client.CreateCollection(ctx, c.Collection, c.Type, all...)
	case "update_collection":
		if off, ok := decoded[map[string]json.RawMessage](c.Options)["no_record_isolation"]; ok {
			on := !decoded[bool](off)
			return nil, d.client.SetRecordIsolation(ctx, c.Collection, on, c.timeout()...)
		}
		info, err := d.client.UpdateCollection(ctx, c.Collection, c.changeOptions,
			flagged(c.timeout(), c.AllowDeletion, rasputin.WithAllowDeletion)...)
		return collectionOf(info), err
	case "get_collection":
		info, err := d.client.GetCollection(ctx, c.Collection, c.timeout()...)
		return collectionOf(info), err
	case "list_collections":
		list, err := d.client.ListCollections(ctx, c.timeout()...)
		return each(list.Collections, collectionOf), err
	case "drop_collection":
		return nil, d.client.DropCollection(ctx, c.Collection, c.timeout()...)
	}
	return nil, errUnknownCommand
}

func collectionOf(info rasputin.CollectionInfo) object {
	o := info.Options
	return object{"collection": info.Name, "type": info.Type, "options": object{
		"replication_factor": o.ReplicationFactor, "quota_bytes": o.QuotaBytes,
		"history_retention_ms": o.HistoryRetention.Milliseconds(), "partitions": o.Partitions,
		"retention_ms": o.Retention.Milliseconds(), "retention_bytes": o.RetentionBytes}}
}

func (c *command) changeOptions(o *rasputin.CollectionOptions) {
	if c.Options == nil {
		return
	}
	s, k := &o.Split, &o.Keyspace
	fill(c.Options, object{"replication_factor": &o.ReplicationFactor, "levels": &o.Levels,
		"history_retention_ms": &o.HistoryRetention, "real_time_order": &o.RealTimeOrder,
		"durability": &o.Durability, "quota_bytes": &o.QuotaBytes, "retention_ms": &o.Retention,
		"retention_bytes": &o.RetentionBytes, "partitions": &o.Partitions, "keep_ms": &o.Keep,
		"resource_attributes": &o.ResourceAttributes,
		"placement": object{
			"required_labels": &o.RequiredLabels, "leader_labels": &o.LeaderLabels},
		"split": object{"size_bytes": &s.SizeBytes, "requests_per_second": &s.RequestsPerSecond,
			"cpu_millicores": &s.CPUMillicores, "read_bytes_per_second": &s.ReadBytesPerSecond,
			"written_bytes_per_second": &s.WrittenBytesPerSecond},
		"keyspace": object{"slot_number": &k.SlotNumber, "client_urls": &k.ClientURLs,
			"request_bytes_max": &k.RequestBytesMax, "operations_max": &k.OperationsMax}})
}

// fill decodes JSON into a pointer, or its fields into an object of targets.
func fill(text json.RawMessage, target any) {
	switch target := target.(type) {
	case object:
		for name, field := range decoded[map[string]json.RawMessage](text) {
			fill(field, target[name])
		}
	case *time.Duration:
		*target = decoded[*milliseconds](text).duration()
	case *rasputin.Durability:
		*target = map[string]rasputin.Durability{"DURABILITY_ASYNC": rasputin.DurabilityAsync,
			"DURABILITY_QUORUM": rasputin.DurabilityQuorum}[decoded[string](text)]
	case *[]rasputin.Level:
		*target = each(decoded[[]json.RawMessage](text), func(one json.RawMessage) (l rasputin.Level) {
			fill(one, object{"interval_ms": &l.Interval, "keep_ms": &l.Keep,
				"buckets_joined": &l.BucketsJoined})
			return l
		})
	default:
		if err := json.Unmarshal(text, target); err != nil {
			log.Fatal(err)
		}
	}
}

func decoded[T any](text json.RawMessage) (value T) {
	fill(text, &value)
	return value
}

// This file runs the commands on logs, objects and time series.

package main

import (
	"context"
	"io"
	"iter"
	"os"
	"testing/iotest"

	rasputin "rasputin.example/rasputin.git/client/go"
)

func (d *driver) logs(ctx context.Context, c *command) (any, error) {
	log, stream, partition := d.client.Log(c.Collection), string(c.Stream), valueOf(c.Partition)
	switch c.Op {
	case "log_append":
		all := optional(c.guarantees(), c.Partition, rasputin.InPartition)
		all = optional(all, c.ExpectedOffset, rasputin.WithExpectedOffset)
		all = append(all, rasputin.WithRecordTime(timeOf(c.TimeMs)))
		if c.Spread {
			all = append(all, rasputin.WithSpread())
		}
		r, err := log.Append(ctx, stream, each(c.Records, record.forLibrary), all...)
		return object{"success": r.Success, "partition": r.Partition,
			"first_offset": r.FirstOffset}, err
	case "log_read":
		return open(d, func(ctx context.Context) iter.Seq2[rasputin.StoredRecord, error] {
			if c.Partition == nil {
				return log.ReadAll(ctx, stream, c.logReadOptions()...)
			}
			return log.Read(ctx, stream, partition, c.logReadOptions()...)
		}, recordOf)
	case "log_trim":
		oldest, err := log.Trim(ctx, stream, partition, c.Before,
			flagged(c.timeout(), c.BeyondEnd, rasputin.WithBeyondEnd)...)
		return object{"oldest_offset": oldest}, err
	case "log_describe":
		info, err := log.Describe(ctx, stream, append(c.guarantees(), rasputin.OfGroup(c.Group))...)
		return streamInfoOf(info), err
	case "log_list":
		return open(d, func(ctx context.Context) iter.Seq2[string, error] {
			return log.List(ctx, c.prefix(), c.guarantees()...)
		}, func(name string) object { return object{"stream": []byte(name)} })
	}
	return nil, errUnknownCommand
}

func (c *command) logReadOptions() options {
	all := optional(c.after(c.guarantees()), c.Limit, rasputin.WithLimit)
	all = optional(all, c.FromOffset, rasputin.FromOffset)
	all = optional(all, c.FromGroup, rasputin.FromGroup)
	all = optional(all, c.FromTimeMs,
		func(ms int64) rasputin.Option { return rasputin.FromTime(timeOf(ms)) })
	all = flagged(all, c.FromEnd, rasputin.FromEnd)
	all = flagged(all, c.Follow, rasputin.WithFollow)
	return flagged(all, c.SkipTrimmed, rasputin.WithSkipTrimmed)
}

func (r record) forLibrary() rasputin.Record {
	return rasputin.Record{Key: string(r.Key), Value: r.Value,
		Headers: each(r.Headers, func(pair [2][]byte) rasputin.Header {
			return rasputin.Header{Name: string(pair[0]), Value: pair[1]}
		})}
}

func recordOf(r rasputin.StoredRecord) object {
	return object{"offset": r.Offset, "key": []byte(r.Key), "value": available(r.Value, true),
		"partition": r.Partition, "position": r.Position(),
		"time_ms": r.Time.UnixMilli(), "headers": each(r.Headers, func(h rasputin.Header) []any {
			return []any{[]byte(h.Name), available(h.Value, true)}
		})}
}

func streamInfoOf(info rasputin.StreamInfo) object {
	return object{
		"partition_count": info.PartitionCount,
		"partitions": each(info.Partitions, func(p rasputin.PartitionInfo) object {
			return object{"partition": p.Partition, "oldest_offset": p.OldestOffset,
				"end_offset": p.EndOffset}
		}),
		"positions": each(info.Positions, func(p rasputin.PositionInfo) object {
			return object{"partition": p.Partition, "group": p.Group, "next_offset": p.NextOffset}
		}),
		"members": each(info.Members, func(m rasputin.MemberInfo) object {
			return object{"group": m.Group, "lease": m.Lease}
		}),
	}
}

func (d *driver) groups(ctx context.Context, c *command) (any, error) {
	log, stream, partition := d.client.Log(c.Collection), string(c.Stream), valueOf(c.Partition)
	switch c.Op {
	case "log_set_position":
		r, err := log.SetPosition(ctx, c.position(), c.guarantees()...)
		return object{"success": r.Success, "next_offset": r.NextOffset}, err
	case "log_join":
		return nil, log.Join(ctx, stream, c.Group, valueOf(c.Lease), c.guarantees()...)
	case "log_claim":
		r, err := log.Claim(ctx, stream, partition, c.Group, valueOf(c.Lease), c.guarantees()...)
		return object{"success": r.Success, "claim": r.Claim, "next_offset": r.NextOffset}, err
	case "log_release":
		return nil, log.Release(ctx, stream, partition, c.Group, c.Claim, c.guarantees()...)
	}
	return nil, errUnknownCommand
}

func infoOf(info rasputin.ObjectInfo) any {
	if !info.Found {
		return nil
	}
	return object{"name": []byte(info.Name), "version": info.Version, "size": info.Size,
		"crc32c": info.CRC32C, "content_type": info.ContentType, "metadata": info.Metadata}
}

func folderEntryOf(entry rasputin.FolderEntry) any {
	if entry.IsFolder {
		return object{"name": []byte(entry.Name)}
	}
	return infoOf(entry.ObjectInfo)
}

func (c *command) objectOptions() options {
	all := optional(c.guarantees(), c.ContentType, rasputin.WithContentType)
	all = flagged(all, c.AllowEmpty, rasputin.WithAllowEmpty)
	if c.Metadata != nil {
		all = append(all, rasputin.WithMetadata(c.Metadata))
	}
	if c.ExpectedVersion != nil || c.ExpectedAbsent {
		all = append(all, rasputin.WithCondition(c.expectation()))
	}
	if c.Offset != 0 || c.Length != 0 {
		all = append(all, rasputin.WithByteRange(c.Offset, c.Length))
	}
	return timed(all, c.ExpiresAfterMs, rasputin.WithTTL)
}

func (d *driver) objects(ctx context.Context, c *command) (any, error) {
	objects, name := d.client.Objects(c.Collection), string(c.Name)
	switch c.Op {
	case "object_put":
		r, err := putObject(ctx, objects, c)
		if err == errPlanned {
			return object{"failed": true}, nil
		}
		return object{"success": r.Success, "version": r.Version, "size": r.Size}, err
	case "object_get":
		return getObject(ctx, objects, c)
	case "object_stat":
		info, err := objects.Stat(ctx, name, c.objectOptions()...)
		return infoOf(info), err
	case "object_delete":
		r, err := objects.Delete(ctx, name, c.objectOptions()...)
		return object{"success": r.Success}, err
	case "object_list":
		if c.Delimiter != nil {
			return open(d, func(ctx context.Context) iter.Seq2[rasputin.FolderEntry, error] {
				return objects.ListByFolder(ctx, c.prefix(), string(*c.Delimiter), c.guarantees()...)
			}, folderEntryOf)
		}
		return open(d, func(ctx context.Context) iter.Seq2[rasputin.ObjectInfo, error] {
			return objects.List(ctx, c.prefix(), c.objectOptions()...)
		}, infoOf)
	}
	return nil, errUnknownCommand
}

func putObject(ctx context.Context, objects *rasputin.Objects, c *command) (
	rasputin.PutResult, error) {
	if c.Path == "" {
		return objects.PutBytes(ctx, string(c.Name), c.Data, c.objectOptions()...)
	}
	file, err := os.Open(c.Path)
	if err != nil {
		return rasputin.PutResult{}, err
	}
	defer file.Close()
	if c.Skip != 0 {
		if _, err := file.Seek(c.Skip, io.SeekStart); err != nil {
			return rasputin.PutResult{}, err
		}
	}
	var source io.Reader = file
	if c.FailAfter != nil {
		source = io.MultiReader(io.LimitReader(file, *c.FailAfter), iotest.ErrReader(errPlanned))
	}
	for left := c.Attempts; ; left-- {
		result, err := objects.Put(ctx, string(c.Name), source, c.objectOptions()...)
		if err == nil || left <= 1 {
			return result, err
		}
	}
}

func getObject(ctx context.Context, objects *rasputin.Objects, c *command) (any, error) {
	if c.Attempts != 0 { // The library gives a reader, and takes no target.
		return object{"not_applicable": true}, nil
	}
	reader, err := objects.Get(ctx, string(c.Name), c.objectOptions()...)
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	if !reader.Info().Found {
		return nil, nil
	}
	file, err := os.Create(c.Path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	_, err = io.Copy(file, reader)
	return infoOf(reader.Info()), err
}

func useRecorder(collection *rasputin.TimeSeries, cells []cell) (any, error) {
	recorder, err := collection.Recorder(rasputin.RecorderOptions{})
	if err != nil {
		return nil, err
	}
	defer recorder.Close()
	for _, c := range cells {
		series, err := recorder.Series(c.Metric, c.Labels)
		if err != nil {
			return nil, err
		}
		for _, value := range c.Values {
			series.Add(value)
		}
	}
	err = recorder.Close()
	return object{"lost": recorder.Lost(), "failed": err != nil}, nil
}

func (d *driver) timeSeries(ctx context.Context, c *command) (any, error) {
	series := d.client.TimeSeries(c.Collection)
	switch c.Op {
	case "timeseries_record":
		r, err := series.Record(ctx, each(c.Cells, func(c cell) rasputin.Cell {
			return rasputin.Cell{Metric: c.Metric, Labels: c.Labels, Time: timeOf(c.TimeMs),
				Values: c.Values, Histogram: c.Histogram}
		}), c.guarantees()...)
		return object{"refusals": each(r.Refusals, func(r rasputin.Refusal) object {
			return object{"reason": r.Reason, "cells": r.Cells}
		})}, err
	case "timeseries_recorder":
		return useRecorder(series, c.Cells)
	case "timeseries_query":
		where, all := c.where()
		r, err := series.Query(ctx, rasputin.Query{Metric: c.Metric, Where: where,
			From: timeOf(c.FromMs), To: timeOf(c.ToMs), Step: c.StepMs.duration(),
			Quantiles: c.Quantiles, GroupBy: c.GroupBy, WithBuckets: c.WithBuckets}, all...)
		return object{"points": each(r.Points, pointOf), "notes": r.Notes}, err
	case "timeseries_delete":
		where, all := c.where()
		r, err := series.DeleteSeries(ctx, rasputin.SeriesDeletion{Metric: c.Metric,
			Where: where, DryRun: c.DryRun}, all...)
		return object{"series": r.Series, "cells": r.Cells}, err
	case "timeseries_scan":
		return open(d, func(ctx context.Context) iter.Seq2[rasputin.Cell, error] {
			return series.Scan(ctx, c.MetricPrefix, c.guarantees()...)
		}, func(c rasputin.Cell) object {
			return object{"metric": c.Metric, "labels": c.Labels, "time_ms": c.Time.UnixMilli(),
				"count": c.Histogram.Count}
		})
	case "timeseries_metrics":
		list, err := series.ListMetrics(ctx, c.MetricPrefix, c.guarantees()...)
		return object{"metrics": each(list.Metrics, func(m rasputin.MetricInfo) object {
			return object{"metric": m.Metric, "series": m.Series}
		})}, err
	}
	return nil, errUnknownCommand
}

func pointOf(p rasputin.Point) object {
	return object{"labels": p.Labels, "time_ms": p.Time.UnixMilli(), "count": p.Count, "sum": p.Sum,
		"min": p.Min, "max": p.Max, "last": p.Last, "quantiles": p.Quantiles, "total": p.Total,
		"total_series": p.TotalSeries, "quantile_lows": p.QuantileLows,
		"quantile_highs": p.QuantileHighs}
}

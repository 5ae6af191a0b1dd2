// Turns the library's results into what the suite reads.

package driver;

import java.time.Instant;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import rasputin.client.Bytes;
import rasputin.client.Cell;
import rasputin.client.Change;
import rasputin.client.ChangeBatch;
import rasputin.client.CommitResult;
import rasputin.client.CompareAndSetResult;
import rasputin.client.ConflictKey;
import rasputin.client.DeleteResult;
import rasputin.client.Election;
import rasputin.client.Entry;
import rasputin.client.LogEntry;
import rasputin.client.LogRecord;
import rasputin.client.MetricList;
import rasputin.client.ObjectInfo;
import rasputin.client.Point;
import rasputin.client.RasputinException;
import rasputin.client.RecordResult;
import rasputin.client.Results;
import rasputin.client.SetResult;
import rasputin.client.StreamInfo;
import rasputin.client.Subscriber;
import rasputin.client.Summary;

/** Converts results to maps, lists and plain values, which Gson then writes. */
final class Answers {
  /** The library's types cannot express a command, so the compiler would refuse its arguments. */
  static final class Unsayable extends RuntimeException {
    private static final long serialVersionUID = 1;

    Unsayable(String message) {
      super(message);
    }
  }

  private Answers() {}

  /** Takes names and values in turn. */
  static Map<String, Object> fields(Object... pairs) {
    Map<String, Object> map = new LinkedHashMap<>();
    for (int i = 0; i < pairs.length; i += 2) {
      map.put((String) pairs[i], of(pairs[i + 1]));
    }
    return map;
  }

  static Map<String, Object> attempt(Supplier<Object> call) {
    try {
      return fields("ok", call.get());
    } catch (RasputinException e) {
      return fields("error", e);
    } catch (Unsayable e) {
      return fields("error", fields("code", "INVALID_ARGUMENT", "reason", "INVALID_ARGUMENT",
          "message", e.getMessage(), "outcome_unknown", false));
    }
  }

  /** Takes the result of an operation. That of an add is the only number with a sign. */
  static Object outcome(Object result) {
    return result instanceof Long sum ? fields("sum", sum.toString()) : result;
  }

  static Object of(Object value) {
    if (value instanceof Optional<?> optional) {
      return of(optional.orElse(null));
    } else if (value instanceof OptionalLong optional) {
      return optional.isPresent() ? of(optional.getAsLong()) : null;
    } else if (value instanceof Long number) {
      return Long.toUnsignedString(number);
    } else if (value instanceof Bytes bytes) {
      return Base64.getEncoder().encodeToString(bytes.toByteArray());
    } else if (value instanceof Instant time) {
      return time.toEpochMilli();
    } else if (value instanceof List<?> list) {
      return list.stream().map(Answers::of).toList();
    } else if (value instanceof RasputinException e) {
      return fields("code", e.code(), "reason", e.reason(), "message", e.getMessage(),
          "outcome_unknown", e.outcomeUnknown(), "oldest_version", e.oldestVersion(),
          "oldest_offset", e.oldestOffset(), "end_offset", e.endOffset(), "conflict", e.conflict());
    } else if (value instanceof ConflictKey place) {
      return fields("collection", place.collection(), "key", place.key(), "end", place.end());
    }
    return ofKeys(value);
  }

  private static Object ofKeys(Object value) {
    if (value instanceof Entry entry) {
      return fields("key", entry.key(), "value", entry.hasValue() ? entry.value() : null,
          "version", entry.version(), "expires", entry.expires(), "lease", entry.lease());
    } else if (value instanceof SetResult set) {
      return fields("version", set.version(), "early", set.early());
    } else if (value instanceof CompareAndSetResult cas) {
      return fields("success", cas.success(), "found", cas.found(), "version", cas.version(),
          "value", cas.value(), "value_omitted", cas.found() && cas.value().isEmpty());
    } else if (value instanceof DeleteResult gone) {
      return fields("found", gone.found(), "version", gone.version(),
          "previous_version", gone.previousVersion(), "previous_value", gone.previousValue(),
          "value_omitted", gone.found() && gone.previousValue().isEmpty());
    } else if (value instanceof Results results) {
      return IntStream.range(0, results.size())
          .mapToObj(index -> attempt(() -> outcome(results.get(index))))
          .toList();
    } else if (value instanceof CommitResult.Appended one) {
      return fields(
          "stream", one.stream(), "partition", one.partition(), "first_offset", one.firstOffset());
    } else if (value instanceof Election.Leader leader) {
      return fields("name", leader.name(), "term", leader.term());
    } else if (value instanceof ChangeBatch batch) {
      return fields("complete_to", batch.completeTo(), "changes", batch.changes(),
          "position", batch.position());
    } else if (value instanceof Change change) {
      return fields("key", change.key(), "value", change.value(), "version", change.version(),
          "deleted", change.deleted(), "expired", change.expired(),
          "transaction", change.transaction(), "previous", change.previous());
    } else if (value instanceof Subscriber one) {
      return fields("subscriber", one.name(), "user", one.user(), "start", one.range().start(),
          "end", one.range().end(), "complete_to", one.completeTo(),
          "lag_ms", one.lag().toMillis());
    }
    return ofOtherTypes(value);
  }

  private static Object ofOtherTypes(Object value) {
    if (value instanceof LogEntry entry) {
      return fields("offset", entry.offset(), "key", entry.key(), "value", entry.value(),
          "headers", entry.headers(), "time_ms", entry.time(), "partition", entry.partition(),
          "position", entry.history().isEmpty() ? null : entry.position());
    } else if (value instanceof LogRecord.Header header) {
      return of(List.of(header.name(), header.value()));
    } else if (value instanceof StreamInfo.Partition one) {
      return fields("partition", one.partition(), "oldest_offset", one.oldestOffset(),
          "end_offset", one.endOffset());
    } else if (value instanceof StreamInfo.Position one) {
      return fields(
          "partition", one.partition(), "group", one.group(), "next_offset", one.nextOffset());
    } else if (value instanceof StreamInfo.Member one) {
      return fields("group", one.group(), "lease", one.lease());
    } else if (value instanceof ObjectInfo info) {
      return fields("name", info.name(), "version", info.version(), "size", info.size(),
          "crc32c", info.crc32c(), "content_type", info.contentType(), "metadata", info.metadata());
    } else if (value instanceof RecordResult.Refusal refusal) {
      return fields("reason", refusal.cause(), "cells", refusal.indexes());
    } else if (value instanceof Point point) {
      Summary values = point.summary();
      return fields("labels", point.labels(), "time_ms", point.time(), "count", values.count(),
          "sum", values.sum(), "min", values.min(), "max", values.max(), "last", values.last(),
          "quantiles", point.quantiles(), "quantile_lows", point.quantileLows(),
          "quantile_highs", point.quantileHighs(), "total", point.total().orElse(0),
          "total_series", point.totalSeries());
    } else if (value instanceof Cell cell) {
      return fields("metric", cell.metric(), "labels", cell.labels(), "time_ms", cell.time(),
          "count", cell.summary().count());
    } else if (value instanceof MetricList.Metric metric) {
      return fields("metric", metric.name(), "series", metric.series());
    }
    return value;
  }
}

// A question about one metric.

package rasputin.client;

import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import rasputin.client.internal.SeriesProto;

/** An immutable query. By default it adds up all series of its metric over all time. */
public final class Query {
  final SeriesProto.QueryRequest request;

  private Query(SeriesProto.QueryRequest.Builder request) {
    this.request = request.build();
  }

  /** Begins a query of a metric. */
  public static Query of(String metric) {
    return new Query(SeriesProto.QueryRequest.newBuilder().setMetric(metric));
  }

  /** Counts only series whose label has one of these values. A missing label is empty. */
  public Query where(String label, String... values) {
    return new Query(request.toBuilder().addConditions(condition(label, values, false)));
  }

  /** Counts only series whose label has none of these values. A missing label is empty. */
  public Query whereNot(String label, String... values) {
    return new Query(request.toBuilder().addConditions(condition(label, values, true)));
  }

  /** Counts only series whose whole label matches a regular expression of RE2. */
  public Query whereMatches(String label, String pattern) {
    var condition = matching(label, pattern, false);
    return new Query(request.toBuilder().addConditions(condition));
  }

  /** Counts only series whose whole label does not match a regular expression of RE2. */
  public Query whereNotMatches(String label, String pattern) {
    var condition = matching(label, pattern, true);
    return new Query(request.toBuilder().addConditions(condition));
  }

  /** Counts only values from this time on, which is rounded down to the resolution of its age. */
  public Query from(Instant time) {
    return new Query(request.toBuilder().setFromMs(Limits.epochMillis(time)));
  }

  /** Counts only cells that begin before this time. */
  public Query to(Instant time) {
    long millis = Limits.positive("the time since 1970", Limits.epochMillisRoundedUp(time));
    return new Query(request.toBuilder().setToMs(millis));
  }

  /** Gives a point for each step of this length, which is rounded up to the resolution. */
  public Query step(Duration length) {
    return new Query(request.toBuilder().setStepMs(Limits.millis("the step", length)));
  }

  /** Also computes these quantiles, each from 0 to 1. */
  public Query quantiles(double... quantiles) {
    var changed = request.toBuilder();
    Arrays.stream(quantiles).forEach(changed::addQuantiles);
    return new Query(changed);
  }

  /** Gives separate points to the series that differ in these labels. */
  public Query groupBy(String... labels) {
    return new Query(request.toBuilder().addAllGroupBy(List.of(labels)));
  }

  /** Includes the {@link Summary#buckets} of each point. */
  public Query withBuckets() {
    return new Query(request.toBuilder().setWithBuckets(true));
  }

  /** Reads the state at a version, which a snapshot must hold. */
  public Query at(long version) {
    return new Query(request.toBuilder().setAt(Limits.positive("the version", version)));
  }

  /** Waits until the ranges have passed a version, such as that of an earlier write. */
  public Query atLeastVersion(long version) {
    return new Query(
        request.toBuilder().setAtLeastVersion(Limits.notNegative("the version", version)));
  }

  /** The API takes an empty pattern for none, so the empty value stands for it. */
  static SeriesProto.Condition matching(String label, String pattern, boolean negated) {
    String[] values = pattern.isEmpty() ? new String[] {""} : new String[0];
    return condition(label, values, negated).toBuilder().setPattern(pattern).build();
  }

  static SeriesProto.Condition condition(String label, String[] values, boolean negated) {
    return SeriesProto.Condition.newBuilder()
        .setLabel(label)
        .addAllValues(List.of(values))
        .setNegated(negated)
        .build();
  }
}

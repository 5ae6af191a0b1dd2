// Values to record in a time series.

package rasputin.client;

import java.time.Instant;
import java.util.Arrays;
import java.util.Map;
import rasputin.client.internal.SeriesProto;

/** Immutable values of one series at one time. The API calls them a cell. */
public final class Measurement {
  final SeriesProto.Cell cell;

  private Measurement(SeriesProto.Cell.Builder cell) {
    this.cell = cell.build();
  }

  /** Returns finite values of a metric without labels, at the time when they are recorded. */
  public static Measurement of(String metric, double... values) {
    var cell = SeriesProto.Cell.newBuilder().setMetric(metric);
    Arrays.stream(values).forEach(cell::addValues);
    return new Measurement(cell);
  }

  /** Returns values that are already counted, at the time when they are recorded. */
  public static Measurement of(String metric, Summary histogram) {
    return new Measurement(
        SeriesProto.Cell.newBuilder().setMetric(metric).setHistogram(histogram.encode()));
  }

  /** Adds single values, which count after those of a histogram. */
  public Measurement values(double... values) {
    var changed = cell.toBuilder();
    Arrays.stream(values).forEach(changed::addValues);
    return new Measurement(changed);
  }

  /** Adds a label. */
  public Measurement label(String name, String value) {
    return new Measurement(cell.toBuilder().putLabels(name, value));
  }

  /** Adds labels. A series has at most 64. */
  public Measurement labels(Map<String, String> labels) {
    return new Measurement(cell.toBuilder().putAllLabels(labels));
  }

  /** Gives the values a time, which must lie after the beginning of 1970. */
  public Measurement at(Instant time) {
    long millis = Limits.positive("the time since 1970", Limits.epochMillis(time));
    return new Measurement(cell.toBuilder().setTimeMs(millis));
  }
}

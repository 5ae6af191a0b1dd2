// One item of the answer to a query.

package rasputin.client;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import rasputin.client.internal.SeriesProto;

/**
 * The values of one group of series in one step.
 *
 * @param labels The labels of the query's grouping that the group has.
 * @param time The beginning of the step.
 * @param summary The values.
 * @param quantiles The quantiles of the query, in its order.
 * @param error A quantile with the true value v is off by at most error times |v|.
 * @param quantileLows The true value of each quantile is not below these.
 * @param quantileHighs It is not above these.
 * @param total The sum of the last values of the series, which is the figure for a gauge. The
 *     counters and histograms of OpenTelemetry have none.
 * @param totalSeries The number of those series.
 */
public record Point(Map<String, String> labels, Instant time, Summary summary,
    List<Double> quantiles, double error, List<Double> quantileLows, List<Double> quantileHighs,
    OptionalDouble total, long totalSeries) {
  /** Makes a point without bounds and total. */
  public Point(Map<String, String> labels, Instant time, Summary summary, List<Double> quantiles,
      double error) {
    this(labels, time, summary, quantiles, error, List.of(), List.of(), OptionalDouble.empty(), 0);
  }

  static Point of(SeriesProto.Point point) {
    return new Point(Map.copyOf(point.getLabelsMap()), Instant.ofEpochMilli(point.getTimeMs()),
        Summary.of(point.getHistogram()), List.copyOf(point.getQuantilesList()), point.getError(),
        List.copyOf(point.getQuantileLowsList()), List.copyOf(point.getQuantileHighsList()),
        point.getTotalSeries() == 0 ? OptionalDouble.empty() : OptionalDouble.of(point.getTotal()),
        point.getTotalSeries());
  }
}

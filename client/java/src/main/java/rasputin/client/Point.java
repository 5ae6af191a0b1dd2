// One item of the answer to a query.

package rasputin.client;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import rasputin.client.internal.SeriesProto;

/**
 * The values of one group of series in one step.
 *
 * @param labels The labels of the query's grouping that the group has.
 * @param time The beginning of the step.
 * @param summary The values.
 * @param quantiles The quantiles of the query, in its order.
 * @param error A quantile with the true value v is off by at most error times (1 + |v|).
 */
public record Point(Map<String, String> labels, Instant time, Summary summary,
    List<Double> quantiles, double error) {
  static Point of(SeriesProto.Point point) {
    return new Point(Map.copyOf(point.getLabelsMap()), Instant.ofEpochMilli(point.getTimeMs()),
        Summary.of(point.getHistogram()), List.copyOf(point.getQuantilesList()), point.getError());
  }
}

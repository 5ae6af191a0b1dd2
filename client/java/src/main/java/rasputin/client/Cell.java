// What a time series stores for one interval.

package rasputin.client;

import java.time.Instant;
import java.util.Map;
import rasputin.client.internal.SeriesProto;

/**
 * The stored values of one series in one interval.
 *
 * @param metric The name of the metric.
 * @param labels The labels of the series.
 * @param time The beginning of the interval.
 * @param level The level of the cell, from 0 for the finest.
 * @param summary The values.
 */
public record Cell(
    String metric, Map<String, String> labels, Instant time, int level, Summary summary) {
  static Cell of(SeriesProto.Cell cell) {
    return new Cell(cell.getMetric(), Map.copyOf(cell.getLabelsMap()),
        Instant.ofEpochMilli(cell.getTimeMs()), cell.getLevel(), Summary.of(cell.getHistogram()));
  }
}

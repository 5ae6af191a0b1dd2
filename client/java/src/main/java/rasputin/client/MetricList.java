// The metrics of a collection.

package rasputin.client;

import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import rasputin.client.internal.SeriesProto;

/**
 * Counts the series of metrics.
 *
 * @param metrics The metrics, those with most series first.
 * @param incomplete There were too many to count or to list. A longer prefix shows the others.
 */
public record MetricList(List<Metric> metrics, boolean incomplete) {
  /**
   * The series of one metric.
   *
   * @param name The name of the metric.
   * @param series The number of its series.
   * @param labelValues The number of different values for each of the ten labels with most.
   */
  public record Metric(String name, long series, Map<String, Long> labelValues) {}

  static MetricList of(SeriesProto.ListMetricsResponse response) {
    List<Metric> metrics = response.getMetricsList().stream().map(metric -> {
      Map<String, Long> labels = new LinkedHashMap<>();
      metric.getLabelsList().forEach(label -> labels.put(label.getLabel(), label.getValues()));
      return new Metric(
          metric.getMetric(), metric.getSeries(), Collections.unmodifiableMap(labels));
    }).toList();
    return new MetricList(metrics, response.getIncomplete());
  }
}

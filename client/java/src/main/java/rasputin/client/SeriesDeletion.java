// Says which series to delete.

package rasputin.client;

import rasputin.client.internal.SeriesProto;

/** An immutable choice of series. By default it has all series of its metric. */
public final class SeriesDeletion {
  final SeriesProto.DeleteSeriesRequest request;

  private SeriesDeletion(SeriesProto.DeleteSeriesRequest.Builder request) {
    this.request = request.build();
  }

  /** Begins with all series of a metric. */
  public static SeriesDeletion of(String metric) {
    return new SeriesDeletion(SeriesProto.DeleteSeriesRequest.newBuilder().setMetric(metric));
  }

  /** Deletes only series whose label has one of these values. A missing label is empty. */
  public SeriesDeletion where(String label, String... values) {
    return new SeriesDeletion(
        request.toBuilder().addConditions(Query.condition(label, values, false)));
  }

  /** Deletes only series whose label has none of these values. A missing label is empty. */
  public SeriesDeletion whereNot(String label, String... values) {
    return new SeriesDeletion(
        request.toBuilder().addConditions(Query.condition(label, values, true)));
  }

  /** Deletes only series whose whole label matches a regular expression of RE2. */
  public SeriesDeletion whereMatches(String label, String pattern) {
    var condition = Query.matching(label, pattern, false);
    return new SeriesDeletion(request.toBuilder().addConditions(condition));
  }

  /** Deletes only series whose whole label does not match a regular expression of RE2. */
  public SeriesDeletion whereNotMatches(String label, String pattern) {
    var condition = Query.matching(label, pattern, true);
    return new SeriesDeletion(request.toBuilder().addConditions(condition));
  }

  /** Only counts the series. */
  public SeriesDeletion dryRun() {
    return new SeriesDeletion(request.toBuilder().setDryRun(true));
  }
}

// The whole answer to a query.

package rasputin.client;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import rasputin.client.internal.SeriesProto;

/**
 * The points of a query with its notes.
 *
 * @param points The points that have values, ordered by group and then by time.
 * @param notes Sentences for people about what may surprise, such as a label that no series has.
 */
public record QueryResult(List<Point> points, List<String> notes) {
  /**
   * A result together with how it came about.
   *
   * @param result The points and notes.
   * @param from The beginning of the query after rounding.
   * @param step The step of the query after rounding.
   * @param series The number of series that meet the conditions.
   * @param cells The number of cells that were added up.
   */
  public record Detailed(QueryResult result, Instant from, Duration step, long series, long cells) {
    static Detailed of(List<SeriesProto.QueryResponse> pages) {
      var last = pages.isEmpty()
          ? SeriesProto.QueryResponse.getDefaultInstance()
          : pages.get(pages.size() - 1);
      return new Detailed(QueryResult.of(pages), Instant.ofEpochMilli(last.getFromMs()),
          Duration.ofMillis(last.getStepMs()), last.getSeries(), last.getCells());
    }
  }

  static QueryResult of(List<SeriesProto.QueryResponse> pages) {
    return new QueryResult(
        pages.stream().flatMap(page -> page.getPointsList().stream()).map(Point::of).toList(),
        pages.stream().flatMap(page -> page.getNotesList().stream()).toList());
  }
}

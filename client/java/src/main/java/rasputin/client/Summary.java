// Describes a set of recorded values.

package rasputin.client;

import rasputin.client.internal.SeriesProto;

/**
 * Describes a set of values.
 *
 * @param count The number of values.
 * @param sum Their sum.
 * @param min The least value.
 * @param max The greatest value.
 * @param last The value with the latest time.
 */
public record Summary(long count, double sum, double min, double max, double last) {
  static Summary of(SeriesProto.Histogram values) {
    return new Summary(
        values.getCount(), values.getSum(), values.getMin(), values.getMax(), values.getLast());
  }
}

// Describes a set of values.

package rasputin.client;

import java.util.List;
import java.util.stream.IntStream;
import rasputin.client.internal.SeriesProto;

/**
 * A histogram of values, as queries and scans give it and {@link Measurement} takes it.
 *
 * @param count The number of values, which is the sum of the buckets' counts.
 * @param sum Their sum.
 * @param min The least value.
 * @param max The greatest value.
 * @param last The value with the latest time.
 * @param buckets The buckets that have values, in ascending order. A query leaves them out unless
 *     it is {@link Query#withBuckets}.
 * @param bucketsJoined A value lies in the bucket {@code Math.floorDiv(Bucket.indexOf(value),
 *     bucketsJoined)}. Only a histogram with 1 can be recorded.
 */
public record Summary(long count, double sum, double min, double max, double last,
    List<Bucket> buckets, int bucketsJoined) {
  /**
   * The values that lie close together.
   *
   * @param index The place of the bucket, which is negative for negative values.
   * @param count The number of its values.
   */
  public record Bucket(int index, long count) {
    /** Returns the index of the bucket for a finite value, where no buckets are joined. */
    public static int indexOf(double value) {
      int index = (int) Math.round(100 * Math.log1p(Math.abs(value)));
      return value < 0 ? -index : index;
    }
  }

  /** Makes a histogram with an unmodifiable copy of the buckets. */
  public Summary {
    buckets = List.copyOf(buckets);
  }

  /** Makes a histogram whose buckets are not joined. */
  public Summary(
      long count, double sum, double min, double max, double last, List<Bucket> buckets) {
    this(count, sum, min, max, last, buckets, 1);
  }

  static Summary of(SeriesProto.Histogram values) {
    List<Bucket> buckets = IntStream.range(0, values.getBucketsCount())
        .mapToObj(i -> new Bucket(values.getBuckets(i), saturated(values.getCounts(i))))
        .toList();
    return new Summary(saturated(values.getCount()), values.getSum(), values.getMin(),
        values.getMax(), values.getLast(), buckets, Math.max(1, values.getBucketsJoined()));
  }

  SeriesProto.Histogram encode() {
    var histogram = SeriesProto.Histogram.newBuilder()
        .setCount(Limits.notNegative("the count", count))
        .setSum(sum)
        .setMin(min)
        .setMax(max)
        .setLast(last)
        .setBucketsJoined((int) Limits.positive("the number of joined buckets", bucketsJoined));
    for (Bucket bucket : buckets) {
      histogram.addBuckets(bucket.index).addCounts(Limits.notNegative("the count", bucket.count));
    }
    return histogram.build();
  }

  /** The API's counts have no sign, and stop growing at a number that would look like -1. */
  private static long saturated(long count) {
    return count < 0 ? Long.MAX_VALUE : count;
  }
}

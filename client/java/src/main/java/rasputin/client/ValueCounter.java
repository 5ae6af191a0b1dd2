// Counts the values of one cell, and writes them as a histogram [L-26].

package rasputin.client;

import com.google.protobuf.ByteString;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.util.stream.IntStream;
import rasputin.client.internal.SeriesProto;

/** Counts values of each sign by their magnitude. It is not thread-safe. */
final class ValueCounter {
  static final double VALUE_MAX = 0x1p64;
  /** This is the relative bucket of the magnitude 1. */
  private static final int BUCKET_OF_ONE = 4437;

  private final Buckets positive = new Buckets();
  private final Buckets negative = new Buckets();
  private long count;
  private long zeros;
  private double sum;
  private double min = Double.POSITIVE_INFINITY;
  private double max = Double.NEGATIVE_INFINITY;
  private double last;
  private long lastMillis;

  /** Counts in consecutive buckets. */
  private static final class Buckets {
    /** This is the bucket of the first count. */
    int first;
    long[] counts = {};

    void add(int bucket) {
      if (bucket < first || bucket >= first + counts.length) {
        cover(bucket);
      }
      counts[bucket - first]++;
    }

    /** Some spare room keeps rising or falling values from moving all counts each time. */
    private void cover(int bucket) {
      if (counts.length == 0) {
        first = bucket;
      }
      int spare = counts.length / 4;
      int below = bucket < first ? first - bucket + spare : 0;
      long[] wider = new long[bucket < first ? below + counts.length : bucket - first + 1 + spare];
      System.arraycopy(counts, 0, wider, below, counts.length);
      counts = wider;
      first -= below;
    }

    int[] used() {
      return IntStream.range(first, first + counts.length).filter(one -> at(one) != 0).toArray();
    }

    long at(int bucket) {
      return counts[bucket - first];
    }

    /** Writes the buckets of one sign for the field {@code exact}. */
    void writeTo(ByteArrayOutputStream out) {
      var part = new ByteArrayOutputStream();
      int[] used = used();
      for (int i = 0; i < used.length; i++) {
        if (i == 0) {
          varints(part, used[0], used[used.length - 1] - used[0]);
        }
        varints(part, i == 0 ? 0 : used[i] - used[i - 1], at(used[i]));
      }
      varints(out, part.size());
      out.writeBytes(part.toByteArray());
    }
  }

  /** Takes a value that is at most {@link #VALUE_MAX} away from 0. */
  void add(double value, long timeMillis) {
    count++;
    sum += value;
    min = value < min ? value : min;
    max = value > max ? value : max;
    last = value;
    lastMillis = timeMillis;
    double magnitude = Math.abs(value);
    if (value == 0) {
      zeros++;
    } else {
      (value < 0 ? negative : positive).add(magnitude < 1 / VALUE_MAX
          ? 0
          : (int) (100 * Math.log(magnitude) + (BUCKET_OF_ONE + 0.5)));
    }
  }

  long count() {
    return count;
  }

  long lastMillis() {
    return lastMillis;
  }

  /** There must be a value. */
  SeriesProto.Histogram histogram() {
    var exact = new ByteArrayOutputStream();
    varints(exact, 0x60, 0x06, count, 0);
    for (double number : new double[] {sum, min, max, last}) {
      exact.writeBytes(ByteBuffer.allocate(9).put((byte) 3).putDouble(number).array());
    }
    varints(exact, lastMillis, zeros);
    positive.writeTo(exact);
    negative.writeTo(exact);
    return SeriesProto.Histogram.newBuilder()
        .setCount(count)
        .setSum(sum)
        .setMin(min)
        .setMax(max)
        .setLast(last)
        .setExact(ByteString.copyFrom(exact.toByteArray()))
        .build();
  }

  private static void varints(ByteArrayOutputStream out, long... numbers) {
    for (long number : numbers) {
      for (; number >>> 7 != 0; number >>>= 7) {
        out.write((int) number | 0x80);
      }
      out.write((int) number);
    }
  }
}

// Counts values in memory, and sends one cell for each series and interval [L-26].

package rasputin.client;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import rasputin.client.internal.SeriesProto;

/**
 * Counts values in memory, and sends them in the background. While the cluster cannot be reached,
 * the cells wait in bounded memory, and none counts twice. It is thread-safe. The last values
 * are sent when it or its client is closed, or when the program ends.
 */
public final class Recorder implements AutoCloseable {
  private static final int METRIC_BYTES = 1024;
  private static final int SERIES_BYTES = 2048;
  private static final int LABELS = 64;
  private static final RasputinException UNRECORDABLE =
      Limits.invalid("a value is NaN, infinite or further than 2^64 from 0: leave it out");
  private static final RasputinException TOO_MANY = Failure.bare(Code.RESOURCE_EXHAUSTED,
      "too many series have values: use labels with fewer values, or raise seriesMax")
      .toException();
  private static final RasputinException CLOSED = CellBacklog.CLOSED.toException();

  private record Name(String metric, Map<String, String> labels) {}

  private final Caller caller;
  private final RecorderOptions options;
  private final CellBacklog backlog;
  private final Future<?> rounds;
  /** These series have values that are not yet in a cell. Adding one needs the map's monitor. */
  private final Map<Name, Series> listed = new ConcurrentHashMap<>();
  private boolean closed;

  Recorder(Caller caller, RecorderOptions options) {
    this.caller = caller;
    this.options = options;
    backlog = new CellBacklog(caller, options.backlogBytesMax);
    Threads threads = caller.cluster().threads;
    // The rounds are not aligned with the intervals, so that programs do not all send at once.
    rounds = threads.repeat(TimeUnit.MILLISECONDS.toNanos(options.intervalMillis),
        () -> threads.submit(this::endIntervals));
  }

  /** Returns a series without labels; see {@link #series(String, Map)}. */
  public Series series(String metric) {
    return series(metric, Map.of());
  }

  /**
   * Returns a series, without a call. Keeping the result saves this lookup. It stays valid although
   * the recorder forgets idle series.
   */
  public Series series(String metric, Map<String, String> labels) {
    Map<String, String> given = new HashMap<>(labels);
    given.values().removeIf(String::isEmpty);
    Name name = new Name(metric, Map.copyOf(given));
    Series found = listed.get(name);
    return found != null ? found : new Series(checked(name));
  }

  /**
   * Sends all values so far, and waits for at most the timeout of the client or the view. An error
   * says why values were lost since the last such report.
   *
   * @throws RasputinException.OutcomeUnknown Some values still wait, and they go on.
   */
  public void flush() {
    handOver(true);
    backlog.flushBy(System.nanoTime() + caller.timeout());
  }

  /** Returns how many values were refused, dropped, or given up with an unknown outcome. */
  public long lost() {
    return backlog.lost();
  }

  /** Does what {@link #flush} does, and gives up what still waits. Later values are lost. */
  @Override
  public void close() {
    refuseSeries();
    try {
      flush();
    } finally {
      end();
    }
  }

  /** Begins to send all values so far. */
  void startSending() {
    handOver(true);
    backlog.startSending();
  }

  /** Waits for what is being sent, reports new losses, and returns how many values still wait. */
  long finishBy(long deadline) {
    backlog.finishBy(deadline);
    backlog.warn(true);
    return backlog.waitingValues();
  }

  /** Closes by the deadline, and throws nothing. */
  void closeBy(long deadline) {
    refuseSeries();
    handOver(true);
    backlog.finishBy(deadline);
    end();
  }

  private void refuseSeries() {
    synchronized (listed) {
      closed = true;
    }
  }

  private void end() {
    rounds.cancel(false);
    caller.cluster().buffers.recorders.remove(this);
    backlog.end();
  }

  private void endIntervals() {
    handOver(false);
    backlog.startSending();
    backlog.warn(false);
  }

  private void handOver(boolean unfinishedToo) {
    List.copyOf(listed.values()).forEach(series -> series.handOver(unfinishedToo));
  }

  /** Returns the series that has this one's name from now on. With null, a value is lost. */
  private Series list(Series series) {
    synchronized (listed) {
      Series found = listed.get(series.name);
      if (found != null) {
        return found;
      }
      if (closed || listed.size() >= options.seriesMax) {
        backlog.lose(1, closed ? CLOSED : TOO_MANY);
        return null;
      }
      listed.put(series.name, series);
      return series;
    }
  }

  /** One bad name would make the cluster refuse all cells of its request. */
  private static Name checked(Name name) {
    if (name.metric.isEmpty() || name.labels.containsKey("")) {
      throw Limits.invalid("give the metric and each label a name");
    }
    if (name.labels.size() > LABELS) {
      throw Limits.invalid(
          "the series has " + name.labels.size() + " labels, but the limit is " + LABELS);
    }
    int bytes = bytesOf(name.metric);
    Limits.size("name of the metric", bytes, METRIC_BYTES);
    for (var label : name.labels.entrySet()) {
      bytes += bytesOf(label.getKey()) + bytesOf(label.getValue());
    }
    Limits.size("metric with its labels", bytes, SERIES_BYTES);
    return name;
  }

  private static int bytesOf(String text) {
    return text.getBytes(StandardCharsets.UTF_8).length;
  }

  /** Takes the values of one metric with its labels. It is thread-safe. */
  public final class Series {
    private final Name name;
    /** This guards what follows. It is taken before any other lock of the recorder. */
    private final Object lock = new Object();
    private long startMillis;
    /** The recorder lists the series exactly while this is set. */
    private ValueCounter values;

    private Series(Name name) {
      this.name = name;
    }

    /**
     * Counts a value at the present time, and never waits for the cluster. NaN and values further
     * than 2^64 from 0 are lost instead.
     */
    public void add(double value) {
      if (!(Math.abs(value) <= ValueCounter.VALUE_MAX)) {
        backlog.lose(1, UNRECORDABLE);
        return;
      }
      for (Series next = this; next != null;) {
        next = next.addOrPass(value);
      }
    }

    /** Returns another series of the same name if that is listed, and must take the value. */
    private Series addOrPass(double value) {
      synchronized (lock) {
        long now = System.currentTimeMillis();
        if (values == null || hasEnded(now)) {
          if (values != null) {
            pushCell();
          } else {
            Series found = list(this);
            if (found != this) {
              return found;
            }
          }
          values = new ValueCounter();
          startMillis = now - now % options.intervalMillis;
        }
        values.add(value, now);
        return null;
      }
    }

    private boolean hasEnded(long now) {
      return now < startMillis || now - startMillis >= options.intervalMillis;
    }

    private void handOver(boolean unfinishedToo) {
      synchronized (lock) {
        if (values != null && (unfinishedToo || hasEnded(System.currentTimeMillis()))) {
          pushCell();
          values = null;
          listed.remove(name);
        }
      }
    }

    private void pushCell() {
      backlog.push(SeriesProto.Cell.newBuilder()
          .setMetric(name.metric)
          .putAllLabels(name.labels)
          .setTimeMs(values.lastMillis())
          .setHistogram(values.histogram())
          .build());
    }
  }
}

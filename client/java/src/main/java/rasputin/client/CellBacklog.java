// Keeps the cells of a recorder, and sends them in the background [L-26].

package rasputin.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import rasputin.client.internal.SeriesProto;

/** The cells that wait, and the count of lost values. It is thread-safe. */
final class CellBacklog {
  static final Failure CLOSED = Failure.bare(Code.CANCELLED, "the recorder is closed");
  private static final Failure FULL = Failure.bare(Code.RESOURCE_EXHAUSTED,
      "too many cells wait for the cluster: check that it serves, or raise backlogBytesMax");
  private static final int REQUEST_CELLS = 1024;
  /** This is half of what a request may have, so that the last cell fits too. */
  private static final int REQUEST_BYTES = 1 << 20;
  /** A cell needs about so much memory beside its content. */
  private static final int OVERHEAD_BYTES = 128;
  /** A range knows a request id for ten minutes. */
  private static final Duration REQUEST_TIMEOUT = Duration.ofMinutes(9);
  private static final long WARNING_NANOS = TimeUnit.MINUTES.toNanos(1);

  private record Waiting(ByteString encoded, long values) {}

  private final Caller caller;
  private final long bytesMax;
  /** A cell stays here until its request has ended. */
  private final Deque<Waiting> cells = new ArrayDeque<>();
  private long bytes;
  private long settled;
  private long lost;
  /** These are the causes of the first loss since the last report, and of the last loss. */
  private RasputinException cause;
  private RasputinException latest;
  /** This says why the first cells had to be sent anew. */
  private RasputinException stall;
  private long warnedOf;
  private long warnedAt = System.nanoTime() - WARNING_NANOS;
  private Future<?> sender;
  private boolean ended;

  CellBacklog(Caller caller, long bytesMax) {
    this.caller = caller.withTimeout(REQUEST_TIMEOUT);
    this.bytesMax = bytesMax;
  }

  void push(SeriesProto.Cell cell) {
    var waiting = new Waiting(cell.toByteString(), cell.getHistogram().getCount());
    synchronized (this) {
      if (ended || bytes + waiting.encoded.size() + OVERHEAD_BYTES > bytesMax) {
        lose(waiting.values, (ended ? CLOSED : FULL).toException());
      } else {
        bytes += waiting.encoded.size() + OVERHEAD_BYTES;
        cells.add(waiting);
      }
    }
  }

  synchronized void lose(long values, RasputinException why) {
    lost += values;
    cause = cause == null ? why : cause;
    latest = why;
  }

  synchronized long lost() {
    return lost;
  }

  synchronized long waitingValues() {
    return cells.stream().mapToLong(Waiting::values).sum();
  }

  synchronized void startSending() {
    if (sender == null && !cells.isEmpty()) {
      sender = caller.cluster().threads.submit(this::send);
    }
  }

  /** Sends the present cells, and tells whether that has ended by the deadline or an interrupt. */
  synchronized boolean finishBy(long deadline) {
    startSending();
    long goal = settled + cells.size();
    try {
      while (settled < goal && deadline - System.nanoTime() > 0) {
        TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    return settled >= goal;
  }

  /** Does the same, but throws why cells still wait, or else why values were lost. */
  synchronized void flushBy(long deadline) {
    if (!finishBy(deadline)) {
      throw new RasputinException.OutcomeUnknown(Failure.of(Code.UNKNOWN, Reason.OUTCOME_UNKNOWN,
          "values of the recorder still wait for the cluster: check that it serves"
              + (stall == null ? "" : "; the last cause: " + stall.getMessage())));
    }
    RasputinException loss = cause;
    cause = null;
    if (loss != null) {
      throw loss.copy();
    }
  }

  /** Gives up all cells, and interrupts their call. */
  void end() {
    Future<?> interrupted;
    synchronized (this) {
      settle(cells.size(), CLOSED.toException());
      ended = true;
      interrupted = sender;
    }
    if (interrupted != null) {
      interrupted.cancel(true);
    }
    warn(true);
  }

  /** Logs new losses, at most once a minute and at the end. */
  void warn(boolean atEnd) {
    String line;
    synchronized (this) {
      if (lost == warnedOf || !atEnd && System.nanoTime() - warnedAt < WARNING_NANOS) {
        return;
      }
      warnedOf = lost;
      warnedAt = System.nanoTime();
      line = "a Rasputin recorder has lost " + lost + " values: " + latest.getMessage();
    }
    caller.cluster().buffers.warn(line);
  }

  /** Removes the first cells. With an error, they are lost. */
  private synchronized void settle(int count, RasputinException error) {
    for (int i = 0; i < count && !ended; i++) {
      Waiting cell = cells.remove();
      bytes -= cell.encoded.size() + OVERHEAD_BYTES;
      settled++;
      if (error != null) {
        lose(cell.values, error);
      }
    }
    stall = null;
    notifyAll();
  }

  /** Returns the cells of the next request. If there are none, the sender must end. */
  private synchronized List<Waiting> firstCells() {
    List<Waiting> first = new ArrayList<>();
    int size = 0;
    for (Waiting cell : cells) {
      first.add(cell);
      size += cell.encoded.size();
      if (first.size() == REQUEST_CELLS || size >= REQUEST_BYTES) {
        break;
      }
    }
    if (first.isEmpty()) {
      sender = null;
    }
    return first;
  }

  private void send() {
    for (List<Waiting> first = firstCells(); !first.isEmpty(); first = firstCells()) {
      try {
        noteRefusals(first, record(first));
        settle(first.size(), null);
      } catch (RasputinException e) {
        if (isOutage(e)) {
          pauseAfter(e);
        } else {
          settle(first.size(), e);
        }
      } catch (InvalidProtocolBufferException | RuntimeException | Error e) {
        settle(first.size(), Failure.fault(e).toException(true));
      }
    }
  }

  /** After such an error none of the cells has counted, so they may take a new id. */
  private static boolean isOutage(RasputinException error) {
    Reason reason = error.reason().orElse(null);
    return error instanceof RasputinException.Unavailable || reason == Reason.OVERLOADED
        || reason == Reason.CONFLICT;
  }

  private synchronized void pauseAfter(RasputinException error) {
    stall = error;
    try {
      wait(1000);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private synchronized void noteRefusals(List<Waiting> sent, SeriesProto.RecordResponse response) {
    for (SeriesProto.Refusal refusal : response.getRefusalsList()) {
      var why = Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION,
          refusal.getMessage()).toException();
      for (int place : refusal.getCellsList()) {
        if (!ended && place >= 0 && place < sent.size()) {
          lose(sent.get(place).values, why);
        }
      }
    }
  }

  private SeriesProto.RecordResponse record(List<Waiting> first)
      throws InvalidProtocolBufferException {
    var request = SeriesProto.RecordRequest.newBuilder().setCollection(caller.collection());
    for (Waiting cell : first) {
      request.addCells(SeriesProto.Cell.parseFrom(cell.encoded));
    }
    Session session = caller.cluster().session;
    request.setRequestId(session.begin(1, System.currentTimeMillis()));
    try {
      var call =
          new UnaryCall<>(caller, TimeseriesCollection.RECORD, true, request.build(), done -> done);
      call.repeats.outlastOverload();
      return caller.await(call::start);
    } finally {
      session.end(request.getRequestId());
    }
  }
}

// Gathers records, and appends them in the background [L-16].

package rasputin.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import rasputin.client.internal.LogProto;
import rasputin.client.internal.RequestProto;

/**
 * Appends each record once. Records with one key share a partition and keep their order, and those
 * without a key are spread. After a failure it sends nothing more, and its calls throw that error.
 * Each batch is repeated through outages for five minutes, unless the client or the view names a
 * timeout. It is thread-safe. Close it to learn the outcome.
 */
public final class LogProducer implements AutoCloseable {
  private static final Method<LogProto.ProduceResponse> PRODUCE =
      Method.of("log.v1.LogService/Produce", LogProto.ProduceResponse.parser());
  private static final int BATCH_RECORDS = 1024;
  private static final int BATCH_BYTES = 1 << 20;
  private static final int OPEN_BYTES = 16 << 20;
  /** A record needs about so much memory beside its content. */
  private static final int OVERHEAD_BYTES = 128;

  private static final class Batch {
    final List<LogProto.Record> records = new ArrayList<>();
    int bytes;
  }

  private final Caller caller;
  private final ByteString stream;
  private final RequestProto.Durability durability;
  /** This guards all that follows. It is never held around gRPC. */
  private final Object lock = new Object();
  private final Deque<Batch> waiting = new ArrayDeque<>();
  private boolean sending;
  private int openBytes;
  private long accepted;
  private long appended;
  private boolean closed;
  private RasputinException failure;

  LogProducer(Caller caller, ByteString stream, RequestProto.Durability durability) {
    this.durability = durability;
    this.caller = caller.withTimeout(Duration.ofNanos(caller.deliveryTimeout()));
    this.stream = stream;
    caller.cluster().buffers.hookIn();
  }

  /** Takes a record of at most 1 MiB to append it later. It blocks while 16 MiB are unanswered. */
  public void send(LogRecord record) {
    LogProto.Record encoded = record.encode();
    int bytes = record.key().size() + record.value().size()
        + encoded.toBuilder().clearKey().clearValue().build().getSerializedSize();
    Limits.size("record", bytes, BATCH_BYTES);
    synchronized (lock) {
      await(() -> closed || openBytes < OPEN_BYTES, false);
      caller.cluster().checkOpen();
      if (closed) {
        throw Failure.bare(Code.CANCELLED, "the producer is closed").toException();
      }
      Batch last = waiting.peekLast();
      if (last == null || last.records.size() == BATCH_RECORDS
          || last.bytes + bytes > BATCH_BYTES) {
        last = new Batch();
        waiting.add(last);
      }
      last.records.add(encoded);
      last.bytes += bytes;
      openBytes += bytes + OVERHEAD_BYTES;
      if (accepted++ == appended) {
        caller.cluster().buffers.producers.add(this);
      }
    }
    sendNext();
  }

  /**
   * Waits until all earlier records are appended.
   *
   * @throws RasputinException.OutcomeUnknown This also follows an interrupt, as the records go on.
   */
  public void flush() {
    synchronized (lock) {
      long goal = accepted;
      await(() -> appended >= goal, true);
    }
  }

  /** Returns how many records are known to be appended. They are the first that were sent. */
  public long appended() {
    synchronized (lock) {
      return appended;
    }
  }

  /**
   * Hands the other accepted records back after a failure, in their order. If its outcome is
   * unknown, up to 1,024 of the first may be appended all the same. Without a failure it is empty.
   */
  public List<LogRecord> unconfirmed() {
    synchronized (lock) {
      return failure == null
          ? List.of()
          : waiting.stream().flatMap(one -> one.records.stream()).map(LogRecord::decode).toList();
    }
  }

  /** Refuses further records, and waits like {@link #flush}. */
  @Override
  public void close() {
    refuseFurther();
    flush();
  }

  void refuseFurther() {
    synchronized (lock) {
      closed = true;
    }
  }

  /**
   * Waits for the earlier records until the deadline or an interrupt. It returns how many records
   * still wait, which is none after a failure, as that has a warning of its own.
   */
  long finishBy(long deadline) {
    synchronized (lock) {
      long goal = accepted;
      try {
        while (failure == null && appended < goal && deadline - System.nanoTime() > 0) {
          TimeUnit.NANOSECONDS.timedWait(lock, deadline - System.nanoTime());
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
      return failure == null ? accepted - appended : 0;
    }
  }

  private void await(BooleanSupplier condition, boolean forWrites) {
    try {
      while (failure == null && !condition.getAsBoolean()) {
        lock.wait();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Failure.INTERRUPTED.toException(forWrites);
    }
    if (failure != null) {
      caller.cluster().buffers.unreported.remove(failure);
      // A try-with-resources statement cannot add an exception to itself.
      throw failure.copy();
    }
  }

  private void sendNext() {
    Batch batch;
    synchronized (lock) {
      if (sending || failure != null || waiting.isEmpty()) {
        return;
      }
      sending = true;
      batch = waiting.remove();
    }
    var request = LogProto.ProduceRequest.newBuilder()
        .setCollection(caller.collection())
        .setStream(stream)
        .setDurability(durability)
        .addAllRecords(batch.records);
    try {
      caller.numbered(batch.records.size(), id -> {
        var call =
            new UnaryCall<>(caller, PRODUCE, true, request.setRequestId(id).build(), done -> done);
        call.repeats.outlastOverload();
        return call;
      }).whenComplete((done, error) -> answered(batch, error));
    } catch (RasputinException e) {
      answered(batch, e);
    }
  }

  private void answered(Batch batch, Throwable error) {
    try {
      if (error != null) {
        caller.cluster().buffers.warn("a Rasputin producer has given up; unconfirmed() has its "
            + unanswered() + " records: " + error.getMessage());
      }
    } finally {
      settle(batch, error);
    }
  }

  private long unanswered() {
    synchronized (lock) {
      return accepted - appended;
    }
  }

  private void settle(Batch batch, Throwable error) {
    synchronized (lock) {
      if (error == null) {
        appended += batch.records.size();
        openBytes -= batch.bytes + batch.records.size() * OVERHEAD_BYTES;
      } else {
        failure = error instanceof RasputinException known
            ? known
            : Failure.fault(error).toException(true);
        waiting.addFirst(batch);
        caller.cluster().buffers.unreported.offer(failure);
      }
      if (failure != null || appended == accepted) {
        caller.cluster().buffers.producers.remove(this);
      }
      sending = false;
      lock.notifyAll();
    }
    sendNext();
  }
}

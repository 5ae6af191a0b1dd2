// The calls on one stream of a log.

package rasputin.client;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import rasputin.client.internal.LogProto;
import rasputin.client.internal.RequestProto;

/** One stream of records, with its partitions and groups. This is a cheap view of its client. */
public final class LogStream {
  private final LogCalls calls;
  private final Caller caller;

  LogStream(LogCalls calls) {
    this.calls = calls;
    caller = calls.caller();
  }

  /** Returns a view whose calls have another timeout, which covers all their attempts. */
  public LogStream withTimeout(Duration timeout) {
    return new LogStream(new LogCalls(caller.withTimeout(timeout), calls.stream()));
  }

  /** Returns the same calls with futures. */
  public Async async() {
    return new Async();
  }

  /** Appends records, all or none. Their keys choose the partition, and must agree in it. */
  public AppendResult append(LogRecord... records) {
    return append(List.of(records), AppendOptions.defaults());
  }

  /** Appends up to 1,024 records with 1 MiB together to one partition, all or none. */
  public AppendResult append(List<LogRecord> records, AppendOptions options) {
    return caller.await(() -> calls.append(records, options));
  }

  /**
   * Reads the records of all partitions or of one, each in its order, and returns once a node
   * serves them. The cursor goes on at another node by itself.
   *
   * @throws RasputinException.OutOfRange The offset is trimmed, or lies beyond the end.
   */
  public Cursor<LogEntry> read(ReadOptions options) {
    return new LogReader(caller,
        options.request.toBuilder().setCollection(caller.collection()).setStream(calls.stream()));
  }

  /** Makes a producer, which gathers records and appends them in the background. Close it. */
  public LogProducer producer() {
    return new LogProducer(caller, calls.stream(), RequestProto.Durability.DURABILITY_UNSPECIFIED);
  }

  /** Makes a producer that waits for a quorum even in an asynchronous collection. */
  public LogProducer quorumProducer() {
    return new LogProducer(caller, calls.stream(), RequestProto.Durability.DURABILITY_QUORUM);
  }

  /** Makes a member with the default options; see {@link #member(String, MemberOptions)}. */
  public Cursor<Delivery> member(String group) {
    return member(group, MemberOptions.defaults());
  }

  /**
   * Makes a member of a group, which reads its share of the partitions. It waits through outages,
   * and joins again if its lease is lost. Asking for a delivery marks the former one as processed.
   * If its position was given to a commit or a transaction, only that moves the group, so the
   * records come again if it fails. They also do after a transaction that has met an outage.
   *
   * <p>Closing leaves the group, and the last delivery comes again unless its position was
   * committed.
   */
  public Cursor<Delivery> member(String group, MemberOptions options) {
    return new GroupMember(calls, group, options);
  }

  /** Removes the records below an offset, and returns where the partition begins now. */
  public long trim(int partition, long before) {
    return caller.await(() -> calls.trim(partition, before, false));
  }

  /** Trims up to an offset that may lie beyond the end, and that the next record then gets. */
  public long trimBeyondEnd(int partition, long before) {
    return caller.await(() -> calls.trim(partition, before, true));
  }

  /** Describes the partitions and the groups of readers. */
  public StreamInfo describe() {
    return describeWith(DescribeOptions.defaults());
  }

  /** Describes only one group, or an earlier state. */
  public StreamInfo describeWith(DescribeOptions options) {
    return caller.await(() -> calls.describe(options));
  }

  /** Returns a position at which a group reads on, without setting it. 0 is the oldest record. */
  public GroupPosition position(String group, int partition, long nextOffset) {
    return new GroupPosition(LogProto.SetPositionRequest.newBuilder()
        .setCollection(caller.collection())
        .setStream(calls.stream())
        .setGroup(group)
        .setPartition(Limits.partition(partition))
        .setNextOffset(Limits.notNegative("the offset", nextOffset)));
  }

  /** Notes how far a group has read. A failed condition is a result, not an error. */
  public PositionResult setPosition(GroupPosition position) {
    return caller.await(() -> calls.setPosition(position));
  }

  /** Makes a lease a member of a group until it ends. */
  public void join(String group, long lease) {
    caller.await(() -> calls.join(group, lease));
  }

  /** Takes a free partition for a member of a group, until its release or the lease's end. */
  public ClaimResult claim(String group, int partition, long lease) {
    return caller.await(() -> calls.claim(group, partition, lease));
  }

  /** Gives a claim up. A claim that has ended is not an error. */
  public void release(String group, int partition, long claim) {
    caller.await(() -> calls.release(group, partition, claim));
  }

  /** The calls of a {@link LogStream} with futures. Cancelling a future ends its call. */
  public final class Async {
    private Async() {}

    /** Starts {@link LogStream#append(LogRecord...)}. Appends under way together have no order. */
    public CompletableFuture<AppendResult> append(LogRecord... records) {
      return append(List.of(records), AppendOptions.defaults());
    }

    /** Starts {@link LogStream#append(List, AppendOptions)}. */
    public CompletableFuture<AppendResult> append(List<LogRecord> records, AppendOptions options) {
      return caller.asyncWrite(() -> calls.append(records, options));
    }

    /** Starts {@link LogStream#trim}. */
    public CompletableFuture<Long> trim(int partition, long before) {
      return caller.asyncWrite(() -> calls.trim(partition, before, false));
    }

    /** Starts {@link LogStream#trimBeyondEnd}. */
    public CompletableFuture<Long> trimBeyondEnd(int partition, long before) {
      return caller.asyncWrite(() -> calls.trim(partition, before, true));
    }

    /** Starts {@link LogStream#describe}. */
    public CompletableFuture<StreamInfo> describe() {
      return describeWith(DescribeOptions.defaults());
    }

    /** Starts {@link LogStream#describeWith}. */
    public CompletableFuture<StreamInfo> describeWith(DescribeOptions options) {
      return caller.async(() -> calls.describe(options));
    }

    /** Starts {@link LogStream#setPosition}. */
    public CompletableFuture<PositionResult> setPosition(GroupPosition position) {
      return caller.asyncWrite(() -> calls.setPosition(position));
    }

    /** Starts {@link LogStream#join}. */
    public CompletableFuture<Void> join(String group, long lease) {
      return caller.async(() -> calls.join(group, lease));
    }

    /** Starts {@link LogStream#claim}. */
    public CompletableFuture<ClaimResult> claim(String group, int partition, long lease) {
      return caller.async(() -> calls.claim(group, partition, lease));
    }

    /** Starts {@link LogStream#release}. */
    public CompletableFuture<Void> release(String group, int partition, long claim) {
      return caller.asyncWrite(() -> calls.release(group, partition, claim));
    }
  }
}

// A member of a group of readers [L-16].

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import rasputin.client.internal.LogProto;

/** Hands out one delivery at a time. A thread that closes it waits for the one that fetches. */
final class GroupMember extends Cursor<Delivery> {
  private static final Method<LogProto.PollResponse> POLL =
      Method.of("log.v1.LogService/Poll", LogProto.PollResponse.parser()).asLasting();
  /** Only a poll stores marks and shares partitions, so it comes before older deliveries. */
  private static final long POLL_AGAIN_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final LogStream stream;
  private final Tenant tenant;
  /** This gathers the marks for the next poll. */
  private final LogProto.PollRequest.Builder request;
  private final Deque<LogProto.Delivery> waiting = new ArrayDeque<>();
  private final long processingNanos;
  /** This runs while the program has a delivery [L-22]. */
  private Future<?> alarm;
  private long handedOutAt;
  private LogProto.Progress inHand;
  /** This belongs to the position of the delivery in hand. */
  private AtomicBoolean given;
  private long polledAt;
  private boolean left;

  GroupMember(LogCalls calls, String group, MemberOptions options) {
    super(calls.caller());
    stream = new LogStream(calls);
    processingNanos = options.processingNanos;
    tenant = new Tenant(caller, options.timeToLive, this::track);
    request = options.request.toBuilder()
        .setCollection(caller.collection())
        .setStream(calls.stream())
        .setGroup(group);
  }

  @Override
  synchronized List<Delivery> fetch() {
    if (left) {
      return null;
    }
    stopAlarm();
    if (inHand != null) {
      if (!given.get() && !TransactionRun.hasMetOutageSince(handedOutAt)) {
        request.addProcessed(inHand);
      }
      inHand = null;
      if (System.nanoTime() - polledAt >= POLL_AGAIN_NANOS) {
        waiting.clear();
      }
    }
    if (waiting.isEmpty() || !tenant.hasLease()) {
      poll();
      return List.of();
    }
    LogProto.Delivery next = waiting.remove();
    inHand = next.getProgress();
    int partition = inHand.getPartition();
    List<LogEntry> records = new ArrayList<>();
    for (LogProto.Batch batch : next.getBatchesList()) {
      for (int i = 0; i < batch.getRecordsCount(); i++) {
        records.add(LogEntry.of(partition, batch, i, ""));
      }
    }
    GroupPosition position = stream.position(request.getGroup(), partition, inHand.getNextOffset())
        .claim(inHand.getClaim()).expectedOffset(inHand.getExpectedOffset());
    handedOutAt = System.nanoTime();
    setAlarm(partition);
    given = position.given;
    return List.of(new Delivery(partition, records,
        new GroupPosition(position.request.toBuilder(), next.getFailures(), given)));
  }

  @Override
  boolean marksByFetching() {
    return true;
  }

  @Override
  synchronized void cleanUp() {
    left = true;
    stopAlarm();
    try {
      if (request.getProcessedCount() > 0 && tenant.hasLease()) {
        var last = request.setLeaving(true).build();
        Tenant.despiteInterrupt(() -> caller.read(POLL, last, response -> null).await());
      }
    } finally {
      tenant.leave();
    }
  }

  private void setAlarm(int partition) {
    if (processingNanos == 0) {
      return;
    }
    Lease lease = tenant.lease;
    String group = request.getGroup();
    alarm = caller.cluster().threads.schedule(processingNanos, () -> {
      caller.cluster().logger.log(System.Logger.Level.WARNING, "a Rasputin member leaves the group "
          + group + ", because a delivery of partition " + partition + " has taken too long; "
          + "mend the handler, lower the limit or raise the processing timeout");
      tenant.startRevoke(lease);
    });
  }

  /** Makes sure that a delivery which was late is not marked. */
  private void stopAlarm() {
    if (alarm != null && System.nanoTime() - handedOutAt >= processingNanos) {
      tenant.lease.abandon();
    } else if (alarm != null) {
      alarm.cancel(false);
    }
    alarm = null;
  }

  private void poll() {
    waiting.clear();
    try {
      LogProto.PollResponse response = tenant.ask(Tenant.waiting(caller), POLL, this::requestOf);
      if (response != null) {
        request.clearProcessed().setCursor(response.getCursor());
        waiting.addAll(response.getDeliveriesList());
        polledAt = System.nanoTime();
      }
    } catch (RasputinException e) {
      tenant.endure(e);
    }
  }

  private MessageLite requestOf(long lease) {
    if (request.getLeaseId() != lease) {
      request.setLeaseId(lease).clearProcessed().clearCursor();
    }
    return request.build();
  }
}

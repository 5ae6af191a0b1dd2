// Starts the calls on one stream of a log.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Function;
import rasputin.client.internal.LogProto;

/** The requests and results behind {@link LogStream}. */
record LogCalls(Caller caller, ByteString stream) {
  private static final String SERVICE = "log.v1.LogService/";
  private static final Method<LogProto.AppendResponse> APPEND =
      Method.of(SERVICE + "Append", LogProto.AppendResponse.parser());
  private static final Method<LogProto.TrimResponse> TRIM =
      Method.of(SERVICE + "Trim", LogProto.TrimResponse.parser());
  private static final Method<LogProto.DescribeResponse> DESCRIBE =
      Method.of(SERVICE + "Describe", LogProto.DescribeResponse.parser());
  private static final Method<LogProto.SetPositionResponse> SET_POSITION =
      Method.of(SERVICE + "SetPosition", LogProto.SetPositionResponse.parser());
  private static final Method<LogProto.JoinResponse> JOIN =
      Method.of(SERVICE + "Join", LogProto.JoinResponse.parser());
  private static final Method<LogProto.ClaimResponse> CLAIM =
      Method.of(SERVICE + "Claim", LogProto.ClaimResponse.parser());
  private static final Method<LogProto.ReleaseResponse> RELEASE =
      Method.of(SERVICE + "Release", LogProto.ReleaseResponse.parser());

  Work<AppendResult> append(List<LogRecord> records, AppendOptions options) {
    var request = options.request.toBuilder().setCollection(caller.collection()).setStream(stream);
    records.forEach(record -> request.addRecords(record.encode()));
    List<Bytes> keys = records.stream().map(LogRecord::key).filter(key -> !key.isEmpty()).toList();
    boolean spreads = options.spreads && !request.hasExpectedOffset();
    if (options.hasPartition || keys.isEmpty() && !spreads) {
      return append(request);
    }
    long deadline = System.nanoTime() + caller.timeout();
    Work<AppendResult> work = Catalog.partitionCount(caller).then(count -> {
      Duration left = Duration.ofNanos(Math.max(1, deadline - System.nanoTime()));
      return new LogCalls(caller.withTimeout(left), stream)
          .append(request.setPartition(partitionOf(keys, request.getIdempotencyKey(), count)));
    });
    // The collection may have been dropped, and created again with other partitions.
    work.exceptionally(error -> {
      caller.cluster().partitionCounts.remove(caller.collection());
      return null;
    });
    return work;
  }

  Work<Long> trim(int partition, long before, boolean beyondEnd) {
    var request = LogProto.TrimRequest.newBuilder()
        .setCollection(caller.collection())
        .setStream(stream)
        .setPartition(Limits.partition(partition))
        .setBeyondEnd(beyondEnd)
        .setBefore(Limits.notNegative("the offset", before));
    return caller.change(TRIM, request.build(), LogProto.TrimResponse::getOldestOffset);
  }

  Work<StreamInfo> describe(DescribeOptions options) {
    return describe(options, LogProto.DescribeResponse.newBuilder());
  }

  Work<PositionResult> setPosition(GroupPosition position) {
    position.given.set(true);
    return caller.write(SET_POSITION, id -> position.request.toBuilder().setRequestId(id).build(),
        set -> new PositionResult(
            set.getSuccess(), set.getNextOffset(), Entry.ifSet(set.getClaim()), set.getVersion()));
  }

  Work<Void> join(String group, long lease) {
    var request = LogProto.JoinRequest.newBuilder()
        .setCollection(caller.collection())
        .setStream(stream)
        .setGroup(group)
        .setLeaseId(Limits.lease(lease));
    return caller.write(JOIN, id -> request.setRequestId(id).build(), joined -> null);
  }

  Work<ClaimResult> claim(String group, int partition, long lease) {
    var request = LogProto.ClaimRequest.newBuilder()
        .setCollection(caller.collection())
        .setStream(stream)
        .setGroup(group)
        .setPartition(Limits.partition(partition))
        .setLeaseId(Limits.lease(lease));
    return caller.write(CLAIM, id -> request.setRequestId(id).build(), got ->
        new ClaimResult(got.getSuccess(), got.getClaim(), got.getNextOffset(), got.getLeaseId()));
  }

  Work<Void> release(String group, int partition, long claim) {
    var request = LogProto.ReleaseRequest.newBuilder()
        .setCollection(caller.collection())
        .setStream(stream)
        .setGroup(group)
        .setPartition(Limits.partition(partition))
        .setClaim(Limits.positive("the claim", claim));
    return caller.write(RELEASE, id -> request.setRequestId(id).build(), released -> null);
  }

  private Work<AppendResult> append(LogProto.AppendRequest.Builder request) {
    int partition = request.getPartition();
    return caller.write(APPEND, id -> request.setRequestId(id).build(), done -> new AppendResult(
        done.getSuccess(), partition,
        done.getEarly() ? OptionalLong.empty() : OptionalLong.of(done.getFirstOffset()),
        done.getVersion()));
  }

  /** Adds the remaining pages to those that have come. */
  private Work<StreamInfo> describe(
      DescribeOptions options, LogProto.DescribeResponse.Builder all) {
    var request = options.request.toBuilder()
        .setCollection(caller.collection())
        .setStream(stream)
        .setPageToken(all.getNextPageToken());
    return caller.read(DESCRIBE, request.build(), Function.identity()).then(page -> {
      all.mergeFrom(page);
      return page.getNextPageToken().isEmpty()
          ? Work.done(StreamInfo.of(all))
          : describe(options, all);
    });
  }

  private int partitionOf(List<Bytes> keys, String idempotencyKey, int count) {
    if (keys.isEmpty() && !idempotencyKey.isEmpty()) {
      // A repeat must choose the same partition.
      return LogCollection.partitionOf(Bytes.of(idempotencyKey), count);
    }
    if (keys.isEmpty()) {
      return Math.floorMod(caller.cluster().appendTurn.getAndIncrement(), count);
    }
    int partition = LogCollection.partitionOf(keys.get(0), count);
    if (keys.stream().anyMatch(key -> LogCollection.partitionOf(key, count) != partition)) {
      throw Limits.invalid(
          "the keys belong to different partitions, but an append is atomic; append them apart");
    }
    return partition;
  }
}

// The settings of a collection.

package rasputin.client;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import rasputin.client.internal.CollectionProto;
import rasputin.client.internal.RequestProto;

/**
 * Immutable options of a collection. Each method with an argument returns a changed copy. A value
 * of 0 means the default, or no limit.
 */
public final class CollectionOptions {
  /**
   * One resolution of time series.
   *
   * @param interval The time that a cell covers.
   * @param keep The age at which a cell moves to the next level, or is deleted. With 0 it stays.
   * @param bucketsJoined This many buckets of a histogram count as one.
   */
  public record Level(Duration interval, Duration keep, int bucketsJoined) {}

  /** It also has what this library does not know, so that an update keeps that. */
  final CollectionProto.CollectionOptions message;

  CollectionOptions(CollectionProto.CollectionOptions message) {
    this.message = message;
  }

  /** Returns the options that leave everything to the cluster. */
  public static CollectionOptions defaults() {
    return new CollectionOptions(CollectionProto.CollectionOptions.getDefaultInstance());
  }

  /** Returns the number of voting replicas of each range: 1, 3, 5 or 7. */
  public int replicationFactor() {
    return message.getReplicationFactor();
  }

  /** Sets {@link #replicationFactor()}. */
  public CollectionOptions replicationFactor(int value) {
    Limits.notNegative("replicationFactor", value);
    return with(message.toBuilder().setReplicationFactor(value));
  }

  /** Returns for how long replaced and deleted values stay readable. */
  public Duration historyRetention() {
    return Duration.ofMillis(message.getHistoryRetentionMs());
  }

  /** Sets {@link #historyRetention()}. */
  public CollectionOptions historyRetention(Duration time) {
    long millis = Limits.millis("historyRetention", time);
    return with(message.toBuilder().setHistoryRetentionMs(millis));
  }

  /** Returns whether answers wait, so that versions follow real time. */
  public boolean realTimeOrder() {
    return message.getRealTimeOrder();
  }

  /** Sets {@link #realTimeOrder()}. */
  public CollectionOptions realTimeOrder(boolean value) {
    return with(message.toBuilder().setRealTimeOrder(value));
  }

  /** Returns whether members of groups get whole batches even after crashes, without failures. */
  public boolean noRecordIsolation() {
    return message.getNoRecordIsolation();
  }

  /** Sets {@link #noRecordIsolation()}, which is for logs. */
  public CollectionOptions noRecordIsolation(boolean value) {
    return with(message.toBuilder().setNoRecordIsolation(value));
  }

  /** Returns the size of one copy beyond which writes that add data are refused. */
  public long quotaBytes() {
    return message.getQuotaBytes();
  }

  /** Sets {@link #quotaBytes()}. */
  public CollectionOptions quotaBytes(long value) {
    Limits.notNegative("quotaBytes", value);
    return with(message.toBuilder().setQuotaBytes(value));
  }

  /** Returns the age at which a log trims records, and a keyspace compacts changes. */
  public Duration retention() {
    return Duration.ofMillis(message.getRetentionMs());
  }

  /** Sets {@link #retention()}. */
  public CollectionOptions retention(Duration time) {
    long millis = Limits.millis("retention", time);
    return with(message.toBuilder().setRetentionMs(millis));
  }

  /** Returns the size beyond which a partition of a log is trimmed. */
  public long retentionBytes() {
    return message.getRetentionBytes();
  }

  /** Sets {@link #retentionBytes()}. */
  public CollectionOptions retentionBytes(long value) {
    Limits.notNegative("retentionBytes", value);
    return with(message.toBuilder().setRetentionBytes(value));
  }

  /** Returns the number of partitions in each stream of a log, which cannot change. */
  public int partitions() {
    return message.getPartitions();
  }

  /** Sets {@link #partitions()}. */
  public CollectionOptions partitions(int value) {
    Limits.notNegative("partitions", value);
    return with(message.toBuilder().setPartitions(value));
  }

  /** Returns the time that readers of a replaced or deleted object get to finish. */
  public Duration keep() {
    return Duration.ofMillis(message.getKeepMs());
  }

  /** Sets {@link #keep()}. */
  public CollectionOptions keep(Duration time) {
    long millis = Limits.millis("keep", time);
    return with(message.toBuilder().setKeepMs(millis));
  }

  /** Returns the attributes of OpenTelemetry's resources that become labels. */
  public List<String> resourceAttributes() {
    return List.copyOf(message.getResourceAttributesList());
  }

  /** Sets {@link #resourceAttributes()}. */
  public CollectionOptions resourceAttributes(List<String> all) {
    return with(message.toBuilder().clearResourceAttributes().addAllResourceAttributes(all));
  }

  /** Returns the labels that a store needs in order to hold a replica. */
  public Map<String, String> requiredLabels() {
    return message.getPlacement().getRequiredLabelsMap();
  }

  /** Sets {@link #requiredLabels()}. */
  public CollectionOptions requiredLabels(Map<String, String> all) {
    return with(message.getPlacement().toBuilder().clearRequiredLabels().putAllRequiredLabels(all));
  }

  /** Returns the labels of the stores that lead whenever they can, such as one zone. */
  public Map<String, String> leaderLabels() {
    return message.getPlacement().getLeaderLabelsMap();
  }

  /** Sets {@link #leaderLabels()}. */
  public CollectionOptions leaderLabels(Map<String, String> all) {
    return with(message.getPlacement().toBuilder().clearLeaderLabels().putAllLeaderLabels(all));
  }

  /** Returns the size at which a range splits. */
  public long splitSizeBytes() {
    return message.getSplit().getSizeBytes();
  }

  /** Sets {@link #splitSizeBytes()}. */
  public CollectionOptions splitSizeBytes(long value) {
    Limits.notNegative("splitSizeBytes", value);
    return with(message.getSplit().toBuilder().setSizeBytes(value));
  }

  /** Returns the rate of reads and writes at which a range splits. */
  public long splitRequestsPerSecond() {
    return message.getSplit().getRequestsPerSecond();
  }

  /** Sets {@link #splitRequestsPerSecond()}. */
  public CollectionOptions splitRequestsPerSecond(long value) {
    Limits.notNegative("splitRequestsPerSecond", value);
    return with(message.getSplit().toBuilder().setRequestsPerSecond(value));
  }

  /** Returns the thousandths of a core at which a range splits. */
  public long splitCpuMillicores() {
    return message.getSplit().getCpuMillicores();
  }

  /** Sets {@link #splitCpuMillicores()}. */
  public CollectionOptions splitCpuMillicores(long value) {
    Limits.notNegative("splitCpuMillicores", value);
    return with(message.getSplit().toBuilder().setCpuMillicores(value));
  }

  /** Returns the rate of read bytes at which a range splits. */
  public long splitReadBytesPerSecond() {
    return message.getSplit().getReadBytesPerSecond();
  }

  /** Sets {@link #splitReadBytesPerSecond()}. */
  public CollectionOptions splitReadBytesPerSecond(long value) {
    Limits.notNegative("splitReadBytesPerSecond", value);
    return with(message.getSplit().toBuilder().setReadBytesPerSecond(value));
  }

  /** Returns the rate of written bytes at which a range splits. */
  public long splitWrittenBytesPerSecond() {
    return message.getSplit().getWrittenBytesPerSecond();
  }

  /** Sets {@link #splitWrittenBytesPerSecond()}. */
  public CollectionOptions splitWrittenBytesPerSecond(long value) {
    Limits.notNegative("splitWrittenBytesPerSecond", value);
    return with(message.getSplit().toBuilder().setWrittenBytesPerSecond(value));
  }

  /** Returns which of the nodes' ports for etcd serves a keyspace, counted from 1. */
  public int keyspaceSlotNumber() {
    return message.getKeyspace().getSlotNumber();
  }

  /** Sets {@link #keyspaceSlotNumber()}. */
  public CollectionOptions keyspaceSlotNumber(int value) {
    Limits.notNegative("keyspaceSlotNumber", value);
    return with(message.getKeyspace().toBuilder().setSlotNumber(value));
  }

  /** Returns the URLs that replace the nodes' own in a keyspace's list of members. */
  public List<String> keyspaceClientUrls() {
    return List.copyOf(message.getKeyspace().getClientUrlsList());
  }

  /** Sets {@link #keyspaceClientUrls()}. */
  public CollectionOptions keyspaceClientUrls(List<String> all) {
    return with(message.getKeyspace().toBuilder().clearClientUrls().addAllClientUrls(all));
  }

  /** Returns the size of a keyspace's largest request. */
  public long keyspaceRequestBytesMax() {
    return message.getKeyspace().getRequestBytesMax();
  }

  /** Sets {@link #keyspaceRequestBytesMax()}. */
  public CollectionOptions keyspaceRequestBytesMax(long value) {
    Limits.notNegative("keyspaceRequestBytesMax", value);
    return with(message.getKeyspace().toBuilder().setRequestBytesMax(value));
  }

  /** Returns the number of operations in a keyspace's largest transaction. */
  public int keyspaceOperationsMax() {
    return message.getKeyspace().getOperationsMax();
  }

  /** Sets {@link #keyspaceOperationsMax()}. */
  public CollectionOptions keyspaceOperationsMax(int value) {
    Limits.notNegative("keyspaceOperationsMax", value);
    return with(message.getKeyspace().toBuilder().setOperationsMax(value));
  }

  /** Returns whether writes may be answered before a quorum has them, and so may be lost. */
  public boolean earlyAnswers() {
    return message.getDurability() == RequestProto.Durability.DURABILITY_ASYNC;
  }

  /** Sets {@link #earlyAnswers()}. */
  public CollectionOptions earlyAnswers(boolean allowed) {
    return with(message.toBuilder().setDurability(allowed
        ? RequestProto.Durability.DURABILITY_ASYNC
        : RequestProto.Durability.DURABILITY_QUORUM));
  }

  /** Returns the resolutions of time series, from fine to coarse. Only their keep can change. */
  public List<Level> levels() {
    return message.getLevelsList().stream()
        .map(one -> new Level(Duration.ofMillis(one.getIntervalMs()),
            Duration.ofMillis(one.getKeepMs()), one.getBucketsJoined()))
        .toList();
  }

  /** Sets {@link #levels()}. */
  public CollectionOptions levels(List<Level> all) {
    var changed = message.toBuilder().clearLevels();
    all.forEach(one -> changed.addLevels(CollectionProto.Level.newBuilder()
        .setIntervalMs(Limits.millis("the interval of a level", one.interval))
        .setKeepMs(Limits.millis("the keep of a level", one.keep))
        .setBucketsJoined((int) Limits.notNegative("bucketsJoined", one.bucketsJoined))));
    return with(changed);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof CollectionOptions that && message.equals(that.message);
  }

  @Override
  public int hashCode() {
    return message.hashCode();
  }

  @Override
  public String toString() {
    return message.toString();
  }

  private static CollectionOptions with(CollectionProto.CollectionOptions.Builder changed) {
    return new CollectionOptions(changed.build());
  }

  private CollectionOptions with(CollectionProto.PlacementConstraints.Builder changed) {
    return with(message.toBuilder().setPlacement(changed));
  }

  private CollectionOptions with(CollectionProto.SplitThresholds.Builder changed) {
    return with(message.toBuilder().setSplit(changed));
  }

  private CollectionOptions with(CollectionProto.KeyspaceOptions.Builder changed) {
    return with(message.toBuilder().setKeyspace(changed));
  }
}

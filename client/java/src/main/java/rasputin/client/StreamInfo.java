// The description of a stream.

package rasputin.client;

import java.util.List;
import rasputin.client.internal.LogProto;

/**
 * Describes the partitions of a stream and its groups of readers.
 *
 * @param partitionCount The stream has this many partitions.
 * @param partitions The bounds of those that have ever had a record.
 * @param positions How far the groups have read.
 * @param claims Which member reads which partition.
 * @param members The members of the groups.
 */
public record StreamInfo(int partitionCount, List<Partition> partitions, List<Position> positions,
    List<Claim> claims, List<Member> members) {
  /**
   * The bounds of a partition.
   *
   * @param partition The partition.
   * @param oldestOffset The offset of the oldest record. It equals the end if there is none.
   * @param endOffset The next record gets this offset.
   * @param sizeBytes The size of the stored records.
   */
  public record Partition(int partition, long oldestOffset, long endOffset, long sizeBytes) {}

  /**
   * How far a group has read a partition.
   *
   * @param partition The partition.
   * @param group The name of the group.
   * @param nextOffset The group reads on at this offset.
   */
  public record Position(int partition, String group, long nextOffset) {}

  /**
   * The right of one member to read a partition for its group.
   *
   * @param partition The partition.
   * @param group The name of the group.
   * @param number Each claim of the partition has a higher number than the one before.
   * @param lease The id of the member's lease.
   */
  public record Claim(int partition, String group, long number, long lease) {}

  /**
   * A member of a group.
   *
   * @param group The name of the group.
   * @param lease The id of its lease.
   */
  public record Member(String group, long lease) {}

  static StreamInfo of(LogProto.DescribeResponseOrBuilder all) {
    return new StreamInfo(
        all.getPartitionCount(),
        all.getPartitionsList().stream().map(one -> new Partition(
            one.getPartition(), one.getOldestOffset(), one.getEndOffset(), one.getSizeBytes()))
            .toList(),
        all.getPositionsList().stream()
            .map(one -> new Position(one.getPartition(), one.getGroup(), one.getNextOffset()))
            .toList(),
        all.getClaimsList().stream()
            .map(one -> new Claim(
                one.getPartition(), one.getGroup(), one.getNumber(), one.getLeaseId()))
            .toList(),
        all.getMembersList().stream()
            .map(one -> new Member(one.getGroup(), one.getLeaseId()))
            .toList());
  }
}

// The result of a commit.

package rasputin.client;

import java.util.List;
import java.util.OptionalInt;

/**
 * Says what a commit did.
 *
 * @param success All conditions held. Otherwise the operations of {@code otherwise} ran.
 * @param version All writes have this version.
 * @param failedCondition Without success, this is the index of a condition that failed.
 * @param results The results of the operations that ran.
 */
public record CommitResult(
    boolean success, long version, OptionalInt failedCondition, Results results) {
  /**
   * Says where the records of one partition are.
   *
   * @param collection The name of the log.
   * @param stream The name of the stream.
   * @param partition The partition.
   * @param firstOffset The offset of the first record. The others follow without gaps.
   */
  public record Appended(String collection, Bytes stream, int partition, long firstOffset) {}

  /** Returns one entry for each partition that got records. */
  public List<Appended> appended() {
    return results == null ? List.of() : results.appended;
  }

  /** Tells whether the idempotency key was used before, so that this is the first result. */
  public boolean repeated() {
    return results != null && results.repeated;
  }
}

// The result of an append.

package rasputin.client;

import java.util.OptionalLong;

/**
 * Says what an append did.
 *
 * @param success The records were appended. Otherwise the expected offset was not the next one.
 * @param partition The partition that was chosen.
 * @param firstOffset The offset of the first record, or without success the partition's next one.
 *     It is empty after a leader-only acknowledgement, which comes before a quorum has the records.
 * @param version The version of the append.
 */
public record AppendResult(
    boolean success, int partition, OptionalLong firstOffset, long version) {}

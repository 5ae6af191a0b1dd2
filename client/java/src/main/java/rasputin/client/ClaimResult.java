// The result of claiming a partition.

package rasputin.client;

/**
 * Says who has a partition.
 *
 * @param success The lease of the call has the partition, perhaps from an earlier call.
 * @param claim The number of the claim.
 * @param nextOffset The group reads on at this offset. It is 0 if it has no position.
 * @param lease The id of the lease that has the partition.
 */
public record ClaimResult(boolean success, long claim, long nextOffset, long lease) {}

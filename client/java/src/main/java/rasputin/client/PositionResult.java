// The result of setting the position of a group.

package rasputin.client;

import java.util.OptionalLong;

/**
 * Says whether a position was set, and what is there now.
 *
 * @param success The conditions held, and the position was set.
 * @param nextOffset The group reads on at this offset. It is 0 if it has no position.
 * @param claim The number of the partition's claim. It is empty if the partition is free.
 * @param version The version of the change.
 */
public record PositionResult(boolean success, long nextOffset, OptionalLong claim, long version) {}

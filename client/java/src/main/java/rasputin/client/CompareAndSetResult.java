// The result of a compare-and-set.

package rasputin.client;

import java.util.Optional;

/**
 * Says whether a condition held, and what the key holds now.
 *
 * @param success The condition held, and the value was written.
 * @param found The key exists now.
 * @param version The key has this version now. It is 0 if the key does not exist.
 * @param value The key has this value now. It is empty if the key does not exist, or if the node
 *     has left a large value out of its answer to a repeat or to a batch.
 */
public record CompareAndSetResult(
    boolean success, boolean found, long version, Optional<Bytes> value) {}

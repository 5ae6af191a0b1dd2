// The result of a delete.

package rasputin.client;

import java.util.Optional;

/**
 * Says what a delete has removed.
 *
 * @param found The key existed. Otherwise nothing has changed, and both versions are 0.
 * @param version The version of the removal.
 * @param previousVersion The version of the value that was removed.
 * @param previousValue The value that was removed. It is empty if the key did not exist, or if the
 *     node has left a large value out of its answer to a repeat or to a batch.
 */
public record DeleteResult(
    boolean found, long version, long previousVersion, Optional<Bytes> previousValue) {}

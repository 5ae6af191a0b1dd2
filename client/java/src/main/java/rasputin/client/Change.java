// One write or deletion in a subscription.

package rasputin.client;

import java.util.Optional;
import java.util.OptionalLong;

/**
 * One write or deletion.
 *
 * @param key The key.
 * @param version The version of the change. All changes of a transaction have the same.
 * @param deleted The key was deleted.
 * @param value The new value. It is empty for a deletion, and in a subscription of keys only.
 * @param expires The key is absent from this version on, without a further change.
 * @param lease The id of the key's lease.
 * @param position The part of a stream, object or metric that has changed. For keys it is empty.
 */
public record Change(Bytes key, long version, boolean deleted, Optional<Bytes> value,
    OptionalLong expires, OptionalLong lease, Bytes position) {}

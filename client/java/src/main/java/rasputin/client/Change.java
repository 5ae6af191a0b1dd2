// One write or deletion in a subscription.

package rasputin.client;

import java.util.Optional;
import java.util.OptionalLong;

/**
 * One write or deletion.
 *
 * @param key The key.
 * @param version The version of the change. Those of a transaction have the same, as may others.
 * @param deleted The key was deleted.
 * @param value The new value. It is empty for a deletion, and in a subscription of keys only.
 * @param expires The key is absent from this version on. The change that says so comes later.
 * @param lease The id of the key's lease.
 * @param position The part of a stream, object or metric that has changed. For keys it is empty.
 * @param expired The key was deleted because it had expired.
 * @param transaction The changes of one transaction have the same number. It is empty outside one.
 * @param previous What the key held before, with {@link SubscribeOptions#previous}. It may have
 *     expired since the subscription began.
 */
public record Change(Bytes key, long version, boolean deleted, Optional<Bytes> value,
    OptionalLong expires, OptionalLong lease, Bytes position, boolean expired,
    OptionalLong transaction, Optional<Entry> previous) {}

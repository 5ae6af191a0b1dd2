// The place of a conflict [L-46].

package rasputin.client;

import java.util.Optional;
import rasputin.client.internal.ErrorProto;

/**
 * The key or interval on which a call has met another transaction.
 *
 * @param collection The name of its collection.
 * @param key The key, or the first key of the interval. It is cut after 1 KiB.
 * @param end This is absent for a single key. Otherwise the interval ends before this key, which is
 *     cut in the same way, and has no bytes at the end of the collection.
 */
public record ConflictKey(String collection, Bytes key, Optional<Bytes> end) {
  static ConflictKey of(ErrorProto.ConflictKey named) {
    return new ConflictKey(named.getCollection(), new Bytes(named.getKey()),
        named.getIsInterval() ? Optional.of(new Bytes(named.getEnd())) : Optional.empty());
  }
}

// The result of a get that tells how recent it is.

package rasputin.client;

import java.util.Optional;
import rasputin.client.internal.KvProto;

/**
 * The state of a key, and the version up to which it is known.
 *
 * @param entry The entry. It is empty if the key does not exist.
 * @param readVersion The state includes every change of the key up to this version. Pass it to
 *     {@link ChangeWait#after} to miss no later one.
 */
public record GetResult(Optional<Entry> entry, long readVersion) {
  /** A batch tells no version. A lower one can only cause a change too many. */
  static GetResult of(Optional<Entry> entry, KvProto.GetResponse got) {
    return new GetResult(entry, Math.max(got.getReadVersion(), Math.max(got.getVersion(), 1)));
  }
}

// One item of a subscription.

package rasputin.client;

import java.util.List;

/**
 * Some changes, or only a new mark.
 *
 * @param changes The changes, ordered by version and key. A transaction is never divided.
 * @param completeTo The mark. Every change at or below this version has been delivered.
 * @param position Save this once the batch is processed, for {@link SubscribeOptions#after}.
 */
public record ChangeBatch(List<Change> changes, long completeTo, String position) {
  /** Makes a batch with an unmodifiable copy of the changes. */
  public ChangeBatch {
    changes = List.copyOf(changes);
  }
}

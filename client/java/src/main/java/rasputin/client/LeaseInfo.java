// The description of a lease.

package rasputin.client;

import java.time.Duration;
import java.util.List;
import rasputin.client.internal.LeaseProto;

/**
 * Describes a lease that has not ended.
 *
 * @param timeToLive The time that was granted.
 * @param remaining The lease ends after this time unless it is renewed.
 * @param keys The keys that were set with the lease, at most 1,000 or 1 MiB of them.
 * @param moreKeys There are more keys than are listed.
 * @param user The user who granted the lease. It is empty without TLS.
 */
public record LeaseInfo(
    Duration timeToLive, Duration remaining, List<Key> keys, boolean moreKeys, String user) {
  /**
   * A key that was set with a lease.
   *
   * @param collection The name of its collection.
   * @param key The key.
   */
  public record Key(String collection, Bytes key) {}

  static LeaseInfo of(LeaseProto.GetResponse lease) {
    List<Key> keys = lease.getKeysList().stream()
        .map(key -> new Key(key.getCollection(), new Bytes(key.getKey())))
        .toList();
    return new LeaseInfo(Duration.ofMillis(lease.getTtlMs()),
        Duration.ofMillis(lease.getRemainingMs()), keys, lease.getMoreKeys(), lease.getUser());
  }
}

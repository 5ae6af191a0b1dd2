// The description of a collection.

package rasputin.client;

import java.util.Arrays;
import java.util.Optional;
import rasputin.client.internal.CollectionProto;

/**
 * Describes a collection.
 *
 * @param id Its id, which no other collection ever gets.
 * @param name Its name.
 * @param type It is empty for the cluster's own collections, and for types of later versions.
 * @param options Its present options.
 * @param ready It is false while the collection is being created.
 * @param dropping The collection is being dropped.
 * @param overQuota Writes that add data are refused.
 */
public record CollectionInfo(long id, String name, Optional<CollectionType> type,
    CollectionOptions options, boolean ready, boolean dropping, boolean overQuota) {
  static CollectionInfo of(CollectionProto.Collection found) {
    Optional<CollectionType> type = Arrays.stream(CollectionType.values())
        .filter(one -> found.getType().name().equals("COLLECTION_TYPE_" + one))
        .findAny();
    return new CollectionInfo(found.getId(), found.getName(), type,
        new CollectionOptions(found.getOptions()), found.getReady(), found.getDropping(),
        found.getOverQuota());
  }
}

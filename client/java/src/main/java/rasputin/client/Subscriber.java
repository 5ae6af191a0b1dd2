// A named subscriber, as the cluster stores it.

package rasputin.client;

import java.time.Duration;

/**
 * A subscriber whose position the cluster stores.
 *
 * @param name Its name.
 * @param user The user who has made it. It is empty in a cluster without users.
 * @param range Its keys. Both bounds are empty for a subscriber of another user.
 * @param completeTo It has acknowledged every change at or below this version.
 * @param lag The age of that version.
 */
public record Subscriber(String name, String user, KeyRange range, long completeTo, Duration lag) {}

// The result of a set.

package rasputin.client;

/**
 * Says that a key was written.
 *
 * @param version The version of the write.
 * @param early Only the leader has the write so far, as an asynchronous collection allows.
 */
public record SetResult(long version, boolean early) {}

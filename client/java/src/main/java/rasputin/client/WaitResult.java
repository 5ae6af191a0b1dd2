// The result of a wait for a change.

package rasputin.client;

/**
 * Says how a wait has ended.
 *
 * @param changed Something may have changed, so read again. Otherwise the time has passed.
 * @param version Pass this to {@link ChangeWait#after} to wait on.
 */
public record WaitResult(boolean changed, long version) {}

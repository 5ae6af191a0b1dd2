// The overview of the library.

/**
 * The Java client of Rasputin. Begin with {@link rasputin.client.RasputinClient}.
 *
 * <p>Clients, collections, pipelines and leases are thread-safe, and operations, options and
 * results are immutable. No argument may be null. Calls fail with the unchecked {@link
 * rasputin.client.RasputinException}. The package {@code rasputin.client.internal} is not for
 * users.
 */
package rasputin.client;

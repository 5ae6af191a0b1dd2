// An object that was read into memory.

package rasputin.client;

/**
 * An object with all its bytes.
 *
 * @param info Its description.
 * @param data Its bytes.
 */
public record StoredObject(ObjectInfo info, Bytes data) {}

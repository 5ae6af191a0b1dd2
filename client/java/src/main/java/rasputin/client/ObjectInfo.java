// The description of an object.

package rasputin.client;

import java.util.Map;
import java.util.OptionalLong;
import rasputin.client.internal.ObjectProto;

/**
 * Describes an object.
 *
 * @param name Its name.
 * @param version The version of its write.
 * @param size The number of its bytes.
 * @param crc32c The CRC-32C of all its bytes, as {@link java.util.zip.CRC32C} gives it.
 * @param contentType The kind of content that the writer has named, or an empty text.
 * @param metadata The further texts that the writer has given.
 * @param expires The object is absent from this version on.
 */
public record ObjectInfo(Bytes name, long version, long size, long crc32c, String contentType,
    Map<String, String> metadata, OptionalLong expires) {
  static ObjectInfo of(ObjectProto.ObjectInfo info) {
    return new ObjectInfo(new Bytes(info.getName()), info.getVersion(), info.getSize(),
        Integer.toUnsignedLong(info.getCrc32C()), info.getAttributes().getContentType(),
        Map.copyOf(info.getAttributes().getMetadataMap()), Entry.ifSet(info.getExpires()));
  }
}

// The result of writing an object.

package rasputin.client;

import rasputin.client.internal.ObjectProto;

/**
 * Says whether an object was written.
 *
 * @param success The object was written. Otherwise the condition failed, and nothing has changed.
 * @param version The version of the new object, or else of the present one, or else 0.
 * @param size With success, this is the size of the object.
 */
public record PutResult(boolean success, long version, long size) {
  static PutResult of(ObjectProto.PutResponse response) {
    return new PutResult(response.getSuccess(), response.getVersion(), response.getSize());
  }
}

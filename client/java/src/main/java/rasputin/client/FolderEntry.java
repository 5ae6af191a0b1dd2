// An item of a listing by folder.

package rasputin.client;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import rasputin.client.internal.ObjectProto;

/**
 * An object or a folder.
 *
 * @param name Its name. That of a folder includes the prefix, and ends in the delimiter.
 * @param info The description of an object. A folder has none.
 */
public record FolderEntry(Bytes name, Optional<ObjectInfo> info) {
  /** Tells whether the entry stands for all objects whose names begin with its name. */
  public boolean isFolder() {
    return info.isEmpty();
  }

  static List<FolderEntry> allOf(ObjectProto.ListResponse page) {
    Stream<FolderEntry> objects = page.getObjectsList().stream().map(ObjectInfo::of)
        .map(info -> new FolderEntry(info.name(), Optional.of(info)));
    Stream<FolderEntry> folders = page.getFoldersList().stream()
        .map(name -> new FolderEntry(new Bytes(name), Optional.empty()));
    return Stream.concat(objects, folders).sorted(Comparator.comparing(FolderEntry::name)).toList();
  }
}

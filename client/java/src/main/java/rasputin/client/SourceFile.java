// Ends a file at its initial length, and notices if those bytes change while it is put.

package rasputin.client;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Objects;
import java.util.zip.CRC32C;

/** The first state of a file. Java tells the time of a change only for a path. */
final class SourceFile {
  /** This stands for a source that is no regular file. */
  static final SourceFile NONE = new SourceFile(null, 0, 0, null, null);

  private final FileChannel channel;
  private final long length;
  private final long position;
  private final Path path;
  private final BasicFileAttributes first;

  private SourceFile(
      FileChannel channel, long length, long position, Path path, BasicFileAttributes first) {
    this.channel = channel;
    this.length = length;
    this.position = position;
    this.path = path;
    this.first = first;
  }

  /** Looks at a source before it is read. A subclass may give other bytes than its file has. */
  static SourceFile of(InputStream source) {
    if (source.getClass() != FileInputStream.class) {
      return NONE;
    }
    FileChannel channel = ((FileInputStream) source).getChannel();
    try {
      return new SourceFile(channel, channel.size(), channel.position(), null, null);
    } catch (IOException e) {
      return NONE; // A pipe has no position. Any other trouble shows when the source is read.
    }
  }

  /** Looks at a file that has just been opened. */
  static SourceFile of(FileChannel channel, Path path) throws IOException {
    var first = Files.readAttributes(path, BasicFileAttributes.class);
    return first.isRegularFile() ? new SourceFile(channel, channel.size(), 0, path, first) : NONE;
  }

  /** Returns how many bytes were left, or 0 if that is not known. */
  long size() {
    return Math.max(length - position, 0);
  }

  /** Tells whether the source is a file without any byte. */
  boolean isEmpty() throws IOException {
    if (channel == null || length != 0 || path != null) {
      return path != null && length == 0;
    }
    // A device such as /dev/null has the size 0 too, but stays at the position 0.
    boolean moves = channel.position(1).position() == 1;
    channel.position(position);
    return moves;
  }

  /** Returns how many of the wanted bytes may follow those that were read. */
  int limit(long read, int wanted) {
    return size() == 0 ? wanted : (int) Math.min(wanted, size() - read);
  }

  /** Returns to the first position after this many bytes were read, and tells whether it could. */
  boolean moveBack(long read) throws IOException {
    // A device may accept any position without moving.
    if (channel == null || channel.position() != position + read) {
      return false;
    }
    channel.position(position);
    return true;
  }

  /** Lets a file grow. That one is read again, since it may have been written anew. */
  void checkUnchanged(CRC32C read) throws IOException {
    boolean changed = size() > 0 && (channel.size() != length || path != null && wasWritten());
    if (changed && (checksumAgain() != read.getValue() || channel.size() <= length)) {
      String message = "the file has changed while it was read, and nothing was stored; put it "
          + "again when its writer has finished, or put a copy";
      throw Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION, message).toException();
    }
  }

  private long checksumAgain() throws IOException {
    CRC32C crc = new CRC32C();
    ByteBuffer buffer = ByteBuffer.allocate(1 << 16);
    for (long read = 0; read < size(); read += buffer.limit()) {
      if (channel.read(buffer.clear().limit(limit(read, buffer.capacity())), position + read) < 0) {
        break;
      }
      crc.update(buffer.flip());
    }
    return crc.getValue();
  }

  /** It does no harm if the open file has lost its name. */
  private boolean wasWritten() throws IOException {
    try {
      var now = Files.readAttributes(path, BasicFileAttributes.class);
      return Objects.equals(now.fileKey(), first.fileKey())
          && !now.lastModifiedTime().equals(first.lastModifiedTime());
    } catch (NoSuchFileException e) {
      return false;
    }
  }
}

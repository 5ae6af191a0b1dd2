// Keeps a repeated put from storing only the rest of its stream [L-27].

package rasputin.client;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.SequenceInputStream;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.function.Predicate;
import java.util.zip.CRC32C;

/**
 * A program's stream during one put. Only the JDK's own classes are moved back, because a subclass
 * may give other bytes than it reads. It never sets a mark, which would replace the program's.
 */
final class Source extends InputStream {
  private static final int HEAD_BYTES = 1 << 20;
  /** {@code Files} and {@code Channels} make this class, which skips backwards in a file. */
  private static final String OF_CHANNEL = "sun.nio.ch.ChannelInputStream";
  private static final Use RUNNING = new Use(0, 0, 0);
  /** This has the streams that a put is reading or has spoilt. Its monitor guards it. */
  private static final Map<InputStream, Use> USES = new WeakHashMap<>();

  /** What was available before a failed put, what it has read, and the checksum of the head. */
  private record Use(int available, long bytes, long headCrc) {}

  private final InputStream stream;
  private final SourceFile file;
  private final int available;
  private final CRC32C headCrc = new CRC32C();
  private long used;

  private Source(InputStream stream) {
    this.stream = stream;
    file = SourceFile.of(stream);
    available = availableIn(stream);
  }

  /** Uploads the stream. The predicate tells whether the program will learn of a success. */
  static PutResult put(Upload upload, InputStream stream, Predicate<PutResult> isReported)
      throws IOException {
    Use spoilt = claim(stream);
    Source source = null;
    boolean stored = false;
    try {
      source = new Source(stream);
      InputStream bytes = spoilt == null ? source : source.repeating(spoilt);
      spoilt = null;
      PutResult result = upload.put(bytes, source.file, source.isKnownEmpty());
      stored = result.success() && isReported.test(result);
      return result;
    } finally {
      release(stream, stored || source == null || spoilt != null ? spoilt : source.takeBack());
    }
  }

  @Override
  public int read() throws IOException {
    byte[] one = new byte[1];
    return readNBytes(one, 0, 1) == 1 ? one[0] & 0xff : -1;
  }

  @Override
  public int read(byte[] buffer, int offset, int length) throws IOException {
    int count = stream.read(buffer, offset, length);
    if (count > 0) {
      headCrc.update(buffer, offset, (int) Math.min(count, Math.max(0, HEAD_BYTES - used)));
      used += count;
    }
    return count;
  }

  /** A put whose future has ended may still be reading, so the next one waits for it. */
  private static Use claim(InputStream stream) {
    synchronized (USES) {
      try {
        while (USES.get(stream) == RUNNING) {
          USES.wait();
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
      // An interrupted thread would close a file by asking for its position.
      if (Thread.currentThread().isInterrupted()) {
        throw Failure.INTERRUPTED.toException();
      }
      return USES.put(stream, RUNNING);
    }
  }

  private static void release(InputStream stream, Use spoilt) {
    synchronized (USES) {
      USES.compute(stream, (same, running) -> spoilt);
      USES.notifyAll();
    }
  }

  private static int availableIn(InputStream stream) {
    try {
      return stream.available();
    } catch (IOException | RuntimeException e) {
      return -1;
    }
  }

  /**
   * Tells whether the stream has no byte behind its position, and none before it either. The stream
   * of a channel cannot tell, because an empty file behaves there just like an empty pipe.
   */
  private boolean isKnownEmpty() {
    if (available != 0) {
      return false;
    }
    try {
      if (stream.getClass() == ByteArrayInputStream.class) {
        stream.reset();
        return stream.skip(Integer.MAX_VALUE) == 0;
      }
      return file.isEmpty();
    } catch (IOException e) {
      return false; // A pipe cannot seek.
    }
  }

  /** Refuses a spoilt stream, unless its length and head show that it was moved back. */
  private InputStream repeating(Use former) throws IOException {
    if (available == former.available && available >= former.bytes
        && available < Integer.MAX_VALUE) {
      byte[] head = readNBytes((int) Math.min(former.bytes, HEAD_BYTES));
      if (headCrc.getValue() == former.headCrc) {
        return new SequenceInputStream(new ByteArrayInputStream(head), this);
      }
    }
    String message = "a failed put has read a part of this stream, which cannot be moved back; "
        + "open the source anew, or use putFile";
    throw Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION, message).toException();
  }

  /** Returns null if the stream is where the put found it. */
  private Use takeBack() {
    boolean interrupted = Thread.interrupted();
    try {
      if (used == 0 || moveBack()) {
        return null;
      }
    } catch (IOException e) {
      // A pipe cannot seek.
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
    return new Use(available, used, headCrc.getValue());
  }

  private boolean moveBack() throws IOException {
    if (stream.getClass() == ByteArrayInputStream.class) {
      // Its mark never lies behind its position.
      stream.reset();
      stream.skip(stream.available() - available);
      return stream.available() == available;
    }
    return stream.getClass().getName().equals(OF_CHANNEL)
        ? stream.skip(-used) == -used && stream.available() == available
        : file.moveBack(used);
  }
}

// The bytes of an object as a stream.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * The bytes of one version of an object, checked against their CRC-32C. It holds at most 8 MiB. A
 * failure comes out as an {@link IOException} whose cause is the {@link RasputinException}.
 */
public final class ObjectStream extends InputStream {
  private final Download download;
  private final Cursor<ByteString> steps;
  private InputStream step;
  private volatile boolean closed;

  private ObjectStream(Caller caller, Download download, ByteString first) {
    this.download = download;
    step = first.newInput();
    steps = new Cursor<>(caller) {
      @Override
      List<ByteString> fetch() {
        return download.isComplete()
            ? null
            : List.of(download.take(track(download.startStep()).await()));
      }
    };
  }

  static Optional<ObjectStream> open(Caller caller, Download download) {
    ByteString first = download.take(caller.await(download::startStep));
    return download.info() == null
        ? Optional.empty()
        : Optional.of(new ObjectStream(caller, download, first));
  }

  /** Describes the whole object, even if the stream has only a part of it. */
  public ObjectInfo info() {
    return download.info();
  }

  @Override
  public int read() throws IOException {
    return fill() ? step.read() : -1;
  }

  @Override
  public int read(byte[] buffer, int offset, int length) throws IOException {
    Objects.checkFromIndexSize(offset, length, buffer.length);
    if (length == 0) {
      return 0;
    }
    return fill() ? step.read(buffer, offset, length) : -1;
  }

  @Override
  public int available() throws IOException {
    return step.available();
  }

  /** Ends the download. Any thread may call this. */
  @Override
  public void close() {
    closed = true;
    steps.close();
  }

  private boolean fill() throws IOException {
    try {
      while (!closed && step.available() == 0) {
        step = InputStream.nullInputStream();
        if (!steps.iterator().hasNext()) {
          break;
        }
        step = steps.iterator().next().newInput();
      }
    } catch (RasputinException e) {
      boolean interrupted = e.code() == Code.CANCELLED && Thread.currentThread().isInterrupted();
      String text = e.getMessage();
      IOException error = interrupted ? new InterruptedIOException(text) : new IOException(text);
      error.initCause(e);
      throw error;
    }
    // A stream that another thread has closed must not look complete.
    if (closed) {
      throw new IOException("the stream is closed");
    }
    return step.available() > 0;
  }
}

// Hands out request ids [L-3].

package rasputin.client;

import java.io.DataInputStream;
import java.io.FileInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import rasputin.client.internal.RequestProto.RequestId;

/** The ids of one client or pipeline. It is thread-safe. */
final class Session {
  private static final int WINDOW = 1024;
  /** After a longer pause between two writes, the process may be a clone of a memory snapshot. */
  private static final long PAUSE_MILLIS_MAX = 5000;

  private final List<Window> windows = new ArrayList<>();
  /** The last write began then, by the wall clock. */
  private long lastMillis;

  /** One client id with its numbers. */
  private static final class Window {
    final long clientId = drawId();
    long next = 1;
    /** This is the lowest number of a write that has not ended, or else {@link #next}. */
    long oldest = 1;
    /** This marks the first numbers of the open writes, modulo the window. */
    final BitSet open = new BitSet(WINDOW);

    boolean fits(int numbers) {
      return next + numbers - oldest <= WINDOW;
    }
  }

  /** Tells whether a write of this many numbers would get the first client id. */
  synchronized boolean fits(int numbers) {
    return windows.isEmpty() || windows.get(0).fits(numbers);
  }

  /** After a pause, it drops all client ids. Open writes keep theirs in their requests. */
  synchronized RequestId begin(int numbers, long nowMillis) {
    if (Math.abs(nowMillis - lastMillis) > PAUSE_MILLIS_MAX) {
      windows.clear();
    }
    lastMillis = nowMillis;
    Window window = withRoomFor(numbers);
    long sequence = window.next;
    window.next += numbers;
    window.open.set(slot(sequence));
    return RequestId.newBuilder()
        .setClientId(window.clientId)
        .setSequence(sequence)
        .setAckedBelow(window.oldest)
        .setIssuedAtMs(nowMillis)
        .build();
  }

  /** Notes that a write will not be repeated. It must be called once for each id. */
  synchronized void end(RequestId id) {
    for (Window window : windows) {
      if (window.clientId == id.getClientId()) {
        window.open.clear(slot(id.getSequence()));
        while (window.oldest < window.next && !window.open.get(slot(window.oldest))) {
          window.oldest++;
        }
        return;
      }
    }
  }

  private Window withRoomFor(int numbers) {
    for (Window window : windows) {
      if (window.fits(numbers)) {
        return window;
      }
    }
    Window fresh = new Window();
    windows.add(fresh);
    return fresh;
  }

  private static int slot(long sequence) {
    return (int) (sequence % WINDOW);
  }

  /** On Unix, a {@code SecureRandom} has state in the process, which a snapshot would clone. */
  private static long drawId() {
    try (var kernel = new DataInputStream(new FileInputStream("/dev/urandom"))) {
      return kernel.readLong() | 1;
    } catch (IOException | SecurityException e) {
      return ByteBuffer.wrap(new SecureRandom().generateSeed(Long.BYTES)).getLong() | 1;
    }
  }
}

// Hands out request ids [L-3].

package rasputin.client;

import java.security.SecureRandom;
import java.util.BitSet;
import rasputin.client.internal.RequestProto.RequestId;

/** The ids of one client or pipeline. It is thread-safe. */
final class Session {
  private static final int WINDOW = 1024;
  private static final SecureRandom RANDOM = new SecureRandom();

  private long clientId = drawId();
  private long next = 1;
  /** This is the lowest number of a write that has not ended, or else {@link #next}. */
  private long oldest = 1;
  /** This marks the first numbers of the open writes, modulo the window. */
  private final BitSet open = new BitSet(WINDOW);

  /** Tells whether a write of so many numbers would keep the present client id. */
  synchronized boolean fits(int numbers) {
    return next + numbers - oldest <= WINDOW;
  }

  synchronized RequestId begin(int numbers, long nowMillis) {
    if (!fits(numbers)) {
      clientId = drawId();
      next = 1;
      oldest = 1;
      open.clear();
    }
    long sequence = next;
    next += numbers;
    open.set(slot(sequence));
    return RequestId.newBuilder()
        .setClientId(clientId)
        .setSequence(sequence)
        .setAckedBelow(oldest)
        .setIssuedAtMs(nowMillis)
        .build();
  }

  /** Notes that a write will not be repeated. It must be called once for each id. */
  synchronized void end(RequestId id) {
    if (id.getClientId() == clientId) {
      open.clear(slot(id.getSequence()));
      while (oldest < next && !open.get(slot(oldest))) {
        oldest++;
      }
    }
  }

  private static int slot(long sequence) {
    return (int) (sequence % WINDOW);
  }

  private static long drawId() {
    return RANDOM.nextLong() | 1;
  }
}

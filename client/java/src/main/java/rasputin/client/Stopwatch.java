// Measures time across a suspension of the machine.

package rasputin.client;

import java.time.InstantSource;
import java.util.concurrent.TimeUnit;

/**
 * The time since some moment. {@link System#nanoTime} may stand still while the machine sleeps, and
 * the wall clock may be set back, so this believes whichever says that more time has passed.
 */
record Stopwatch(InstantSource wallClock, long startNanos, long startMillis) {
  static Stopwatch start(InstantSource wallClock) {
    return new Stopwatch(wallClock, System.nanoTime(), wallClock.millis());
  }

  long elapsedNanos() {
    long byWall = TimeUnit.MILLISECONDS.toNanos(wallClock.millis() - startMillis);
    return Math.max(System.nanoTime() - startNanos, byWall);
  }
}

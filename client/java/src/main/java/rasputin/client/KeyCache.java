// Keeps a copy of some keys up to date [L-15].

package rasputin.client;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/**
 * A copy in memory of all keys with a prefix. It shows whole transactions and never goes back, but
 * it may lag, and keeps its state in an outage. A value that expires is hidden from then on by this
 * machine's clock. It is thread-safe, and uses a thread of the client until it is closed.
 *
 * <p>Its reads throw the cause once it has outgrown its limit, and while the cluster refuses it, as
 * after the loss of a right or of the collection.
 */
public final class KeyCache implements AutoCloseable {
  private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(500);
  private static final Set<Reason> PASSING =
      Set.of(Reason.HISTORY_GONE, Reason.OVERLOADED, Reason.NOT_INITIALIZED);

  private final Caller caller;
  private final KeyRange range;
  private final long bytesMax;
  private volatile Future<?> follower;
  /** This says where the state goes on. Only the thread that loads and follows uses it. */
  private SubscribeOptions resumption;
  /** This guards all that follows. */
  private final Object lock = new Object();
  private CacheState state;
  private RasputinException error;
  /** While this is set, the state may be wrong for more than an outage, and reads fail [L-30]. */
  private RasputinException failure;
  private boolean stopped;

  private KeyCache(Caller caller, KeyRange range, long bytesMax) {
    this.caller = caller;
    this.range = range;
    this.bytesMax = Limits.positive("the size of a cache", bytesMax);
  }

  static KeyCache open(Caller caller, Bytes prefix, long bytesMax) {
    KeyCache cache = new KeyCache(caller, KeyRange.prefix(prefix), bytesMax);
    cache.load();
    cache.follower = caller.cluster().threads.submit(cache::run);
    return cache;
  }

  /** Returns the state of a key. One without the cache's prefix is never found. */
  public Optional<Entry> get(Bytes key) {
    synchronized (lock) {
      checkSound();
      return Optional.ofNullable(state.entries.get(key))
          .filter(entry -> livesAt(entry, System.currentTimeMillis()));
    }
  }

  /** Returns the state of a key. One without the cache's prefix is never found. */
  public Optional<Entry> get(String key) {
    return get(Bytes.of(key));
  }

  /** Returns the entries whose keys begin with a prefix, in their order and all of one state. */
  public List<Entry> rows(Bytes prefix) {
    synchronized (lock) {
      checkSound();
      long now = System.currentTimeMillis();
      return state.entries.tailMap(prefix).values().stream()
          .takeWhile(entry -> entry.key().raw.startsWith(prefix.raw))
          .filter(entry -> livesAt(entry, now))
          .toList();
    }
  }

  /** Returns the entries whose keys begin with a prefix, in their order and all of one state. */
  public List<Entry> rows(String prefix) {
    return rows(Bytes.of(prefix));
  }

  /** Returns the version up to which the cache has every change. */
  public long version() {
    synchronized (lock) {
      return state.version;
    }
  }

  /**
   * Waits at most so long until the cache has reached a version, such as that of a write to one of
   * its keys, and tells whether it has and can be read. It does not wait for a stopped cache.
   */
  public boolean await(long version, Duration time) throws InterruptedException {
    long until = System.nanoTime() + Limits.nanos("the wait", time);
    synchronized (lock) {
      while (!hasReached(version) && !stopped && until - System.nanoTime() > 0) {
        TimeUnit.NANOSECONDS.timedWait(lock, until - System.nanoTime());
      }
      return hasReached(version);
    }
  }

  /** Returns why the cache does not follow. It keeps trying unless it is too large or closed. */
  public Optional<RasputinException> error() {
    synchronized (lock) {
      return Optional.ofNullable(error);
    }
  }

  /** Stops following, and keeps the last state readable. */
  @Override
  public void close() {
    report(Failure.bare(Code.CANCELLED, "the cache is closed").toException(), true);
    follower.cancel(true);
  }

  private boolean hasReached(long version) {
    return failure == null && state.version >= version;
  }

  private void checkSound() {
    if (failure != null) {
      throw failure.copy();
    }
  }

  /** Tells whether an error is neither an outage, nor a closing, nor mended by loading anew. */
  static boolean isRefusal(RasputinException error) {
    return switch (error.code()) {
      case UNAVAILABLE, DEADLINE_EXCEEDED, ABORTED, CANCELLED, UNKNOWN, INTERNAL -> false;
      default -> error.reason().filter(PASSING::contains).isEmpty();
    };
  }

  private static boolean livesAt(Entry entry, long millis) {
    return millis < CacheState.expiryOf(entry) >>> Watch.VERSION_TIME_SHIFT;
  }

  private void load() {
    CacheState loaded = new CacheState();
    try (Scan scan = Scan.open(caller, range, ScanOptions.defaults().snapshot())) {
      loaded.version = scan.version().orElseThrow();
      for (Entry entry : scan) {
        loaded.set(entry);
        checkSize(loaded);
      }
    }
    resumption = SubscribeOptions.afterVersion(loaded.version);
    synchronized (lock) {
      state = loaded;
      report(null, false);
    }
  }

  private void follow() {
    try (Subscription batches = new Subscription(caller, range, resumption)) {
      for (ChangeBatch batch : batches) {
        resumption = SubscribeOptions.after(batch.position());
        synchronized (lock) {
          state.apply(batch);
          checkSize(state);
          report(null, false);
        }
      }
    }
  }

  /** Ends when its pause is cancelled, which the closing of the cache or the client does. */
  private void run() {
    boolean mustLoad = false;
    try {
      while (!hasStopped()) {
        try {
          if (mustLoad) {
            load();
            mustLoad = false;
          }
          follow();
        } catch (RasputinException e) {
          // A collection that was dropped may come back with other keys.
          mustLoad |= e.reason().orElse(null) == Reason.HISTORY_GONE || e.code() == Code.NOT_FOUND;
          report(e, false);
        }
        Pause.of(caller.cluster(), PAUSE_NANOS).await();
      }
    } catch (RasputinException e) {
      report(e, true);
    } catch (RuntimeException | Error e) {
      report(Failure.fault(e).toException(), true);
    }
  }

  private void checkSize(CacheState checked) {
    if (checked.bytes > bytesMax) {
      var full = Failure.bare(Code.RESOURCE_EXHAUSTED, "the cache needs more than " + bytesMax
          + " bytes; raise its limit, or choose a longer prefix").toException();
      report(full, true);
      throw full;
    }
  }

  private boolean hasStopped() {
    synchronized (lock) {
      return stopped;
    }
  }

  private void report(RasputinException why, boolean forGood) {
    synchronized (lock) {
      if (!stopped) {
        error = why;
        stopped = forGood;
        if (why == null || isRefusal(why) || forGood && why.code() != Code.CANCELLED) {
          failure = why;
        }
      }
      lock.notifyAll();
    }
  }
}

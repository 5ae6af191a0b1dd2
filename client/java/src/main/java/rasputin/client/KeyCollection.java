// The calls on the keys of one collection.

package rasputin.client;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * The keys of one collection. This is a cheap view of its client, and needs no closing. Its calls
 * block until they have a result, or until the thread is interrupted.
 */
public sealed class KeyCollection implements Operations permits RasputinClient {
  final Caller caller;

  KeyCollection(Caller caller) {
    this.caller = caller;
  }

  /** Returns a view whose calls have another timeout, which covers all their attempts. */
  public KeyCollection withTimeout(Duration timeout) {
    return new KeyCollection(caller.withTimeout(timeout));
  }

  /** Returns the same calls with futures. */
  public Async async() {
    return new Async();
  }

  @Override
  public <R> R execute(Operation<R> operation) {
    return caller.await(() -> start(operation));
  }

  /** Adds to a key atomically, and returns the sum; see {@link AddOperation}. */
  public long add(String key, long amount) {
    return execute(Operation.add(key, amount));
  }

  /** Adds to a key atomically, and returns the sum; see {@link AddOperation}. */
  public long add(Bytes key, long amount) {
    return execute(Operation.add(key, amount));
  }

  /**
   * Executes up to 1,024 independent operations in one call, in any order and not atomically. It
   * throws only if the whole batch has failed, so look at each result.
   */
  public Results batch(List<? extends Operation<?>> operations) {
    return caller.await(() -> BatchCall.start(caller, operations));
  }

  /** Opens a pipeline, which carries many operations far faster than single calls. Close it. */
  public Pipeline pipeline() {
    return new Pipeline(caller, true);
  }

  /** Opens a pipeline whose operations run in any order, so that none waits for a busy key. */
  public Pipeline unorderedPipeline() {
    return new Pipeline(caller, false);
  }

  /** Reads the entries of an interval at one moment, in the order of their keys. */
  public Scan scan(KeyRange range) {
    return scan(range, ScanOptions.defaults());
  }

  /** Reads the entries of an interval at one moment, in the order of their keys. */
  public Scan scan(KeyRange range, ScanOptions options) {
    return Scan.open(caller, range, options);
  }

  /** Counts the keys of an interval at one moment. The cluster sends only their number. */
  public long count(KeyRange range) {
    return count(range, ScanOptions.defaults());
  }

  /** Counts the keys of an interval at one moment. The cluster sends only their number. */
  public long count(KeyRange range, ScanOptions options) {
    return Scan.count(caller, range, options);
  }

  /**
   * Removes the keys of an interval that were written before the call, and returns their number.
   * The cluster works in steps, which each have the timeout. So readers see the progress, and after
   * an error some keys may be gone. An interval without any bound is refused, such as an empty
   * prefix. With a start and an empty end, it removes all keys from that start on.
   */
  public long deleteRange(KeyRange range) {
    return caller.await(() -> RangeDeletion.start(caller, range));
  }

  /** Executes a commit atomically. A failed condition is a result, not an error. */
  public CommitResult commit(Commit commit) {
    return caller.await(() -> commit.start(caller));
  }

  /**
   * Runs a function as a serializable transaction, and returns its result. If something that it has
   * read changes before its last read, or before the commit of its writes, the function runs again.
   * If it throws an exception of its own, nothing is written, and that comes out unchanged.
   *
   * <p>Transactions that collide on a key queue for it, and the oldest goes first. They then have
   * five minutes, unless the client or the view names a timeout, or a run outlasts its turn of
   * about two seconds.
   *
   * @throws RasputinException.Conflict The conflicts went on until the timeout.
   */
  public <T, E extends Exception> T inTransaction(Transaction.Body<T, E> body) throws E {
    return inTransaction(TransactionOptions.defaults(), body);
  }

  /** Does the same with options, such as the read-only mode. */
  public <T, E extends Exception> T inTransaction(
      TransactionOptions options, Transaction.Body<T, E> body) throws E {
    return TransactionRun.untilCommitted(caller, options, body);
  }

  /** Does the same as {@link #inTransaction} for a function without a result. */
  public <E extends Exception> void useTransaction(Transaction.Action<E> action) throws E {
    useTransaction(TransactionOptions.defaults(), action);
  }

  /** Does the same with options, such as an idempotency key. */
  public <E extends Exception> void useTransaction(
      TransactionOptions options, Transaction.Action<E> action) throws E {
    inTransaction(options, transaction -> {
      action.run(transaction);
      return null;
    });
  }

  /** Takes a snapshot of an interval for one minute, and returns its version. */
  public long snapshot(KeyRange range) {
    return snapshot(Snapshot.of(range));
  }

  /** Takes or prolongs a snapshot, and returns its version. */
  public long snapshot(Snapshot snapshot) {
    return caller.await(() -> snapshot.start(caller));
  }

  /**
   * Subscribes to the changes of an interval, and returns once a node serves them. The first batch
   * is empty and says where they begin, and later ones may be empty too. The cursor goes on at
   * another node by itself. It fails if none serves it for the timeout, or if the history is gone.
   */
  public Subscription subscribe(KeyRange range, SubscribeOptions options) {
    return new Subscription(caller, range, options);
  }

  /** Returns the calls for the collection's named subscribers. */
  public Subscribers subscribers() {
    return new Subscribers(caller);
  }

  /** Gives the present state of a key, and then each newer one that it finds. It may skip some. */
  public Cursor<Optional<Entry>> watch(Bytes key) {
    return new Watch(caller, key);
  }

  /** Gives the present state of a key, and then each newer one that it finds. It may skip some. */
  public Cursor<Optional<Entry>> watch(String key) {
    return watch(Bytes.of(key));
  }

  /** Waits for a change. It misses none, but may report one where there was none. */
  public WaitResult waitForChange(ChangeWait wait) {
    return caller.await(() -> Waiting.start(caller, wait));
  }

  /** Waits for a lock with the default options; see {@link #lock(Bytes, LockOptions)}. */
  public FencedLock lock(String key) {
    return lock(Bytes.of(key), LockOptions.defaults());
  }

  /** Waits for a lock behind those who asked earlier, also through outages. Close it. */
  public FencedLock lock(Bytes key, LockOptions options) {
    return tryLock(key, Limits.FOREVER, options).orElseThrow();
  }

  /**
   * Waits at most about so long for a lock. With a wait of 0 it takes only one that is free.
   *
   * @throws RasputinException.Unavailable No node has answered in that time.
   */
  public Optional<FencedLock> tryLock(Bytes key, Duration wait, LockOptions options) {
    return FencedLock.acquire(caller, key, wait, options);
  }

  /** Returns a view of the election on a key. */
  public Election election(Bytes key) {
    return new Election(this, key);
  }

  /** Returns a view of the election on a key. */
  public Election election(String key) {
    return election(Bytes.of(key));
  }

  /** Opens a cache of at most 1 GiB; see {@link #cache(Bytes, long)}. */
  public KeyCache cache(String prefix) {
    return cache(Bytes.of(prefix), 1 << 30);
  }

  /**
   * Loads the keys with a prefix into memory, and then follows their changes. The cache stops if it
   * grows beyond about this many bytes. While it loads anew, it holds the old state too. Close it.
   */
  public KeyCache cache(Bytes prefix, long bytesMax) {
    return KeyCache.open(caller, prefix, bytesMax);
  }

  private <R> Work<R> start(Operation<R> operation) {
    operation.check();
    return operation.start(caller.via(operation.leader(caller)));
  }

  /** The calls of a {@link KeyCollection} with futures. Cancelling a future ends its call. */
  public final class Async implements AsyncOperations {
    private Async() {}

    @Override
    public <R> CompletableFuture<R> execute(Operation<R> operation) {
      return operation.writes()
          ? caller.asyncWrite(() -> start(operation))
          : caller.async(() -> start(operation));
    }

    /** Starts {@link KeyCollection#add(String, long)}. */
    public CompletableFuture<Long> add(String key, long amount) {
      return execute(Operation.add(key, amount));
    }

    /** Starts {@link KeyCollection#count(KeyRange)} on a thread of the client. */
    public CompletableFuture<Long> count(KeyRange range) {
      return caller.onThread(() -> KeyCollection.this.count(range));
    }

    /** Starts {@link KeyCollection#deleteRange}. */
    public CompletableFuture<Long> deleteRange(KeyRange range) {
      return caller.asyncWrite(() -> RangeDeletion.start(caller, range));
    }

    /** Starts {@link KeyCollection#batch}. */
    public CompletableFuture<Results> batch(List<? extends Operation<?>> operations) {
      return caller.asyncWrite(() -> BatchCall.start(caller, operations));
    }

    /** Starts {@link KeyCollection#commit}. */
    public CompletableFuture<CommitResult> commit(Commit commit) {
      return caller.asyncWrite(() -> commit.start(caller));
    }

    /** Starts {@link KeyCollection#inTransaction} on a thread of the client. */
    public <T> CompletableFuture<T> inTransaction(Transaction.Body<T, ?> body) {
      return inTransaction(TransactionOptions.defaults(), body);
    }

    /** Does the same with options. */
    public <T> CompletableFuture<T> inTransaction(
        TransactionOptions options, Transaction.Body<T, ?> body) {
      return TransactionRun.start(caller, options, body);
    }

    /** Starts {@link KeyCollection#snapshot(Snapshot)}. */
    public CompletableFuture<Long> snapshot(Snapshot snapshot) {
      return caller.async(() -> snapshot.start(caller));
    }

    /** Starts {@link KeyCollection#waitForChange}, which then needs no thread. */
    public CompletableFuture<WaitResult> waitForChange(ChangeWait wait) {
      return caller.async(() -> Waiting.start(caller, wait));
    }
  }
}

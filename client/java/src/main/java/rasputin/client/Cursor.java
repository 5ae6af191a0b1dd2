// The iterators of scans, lists and streams.

package rasputin.client;

import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.function.Consumer;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/**
 * A sequence that is fetched while it is read, and can be read once. Use it in a try-with-resources
 * statement, so that leaving it early ends its call.
 *
 * <p>One thread may read it at a time, but any thread may close it, which ends the iteration. A
 * failure or an interrupt makes {@code hasNext} throw a {@link RasputinException}, and closes it.
 *
 * @param <T> The type of the items.
 */
public abstract class Cursor<T> implements Iterable<T>, AutoCloseable {
  final Caller caller;

  private final Iterator<T> items = new Items();
  private volatile Cluster.Abortable running;
  private volatile boolean closed;

  Cursor(Caller caller) {
    this.caller = caller;
  }

  /** Returns the cursor's one iterator, which goes on behind the last item that was read. */
  @Override
  public final Iterator<T> iterator() {
    return items;
  }

  /** Returns the remaining items as a stream. Closing the stream closes the cursor. */
  public final Stream<T> stream() {
    return StreamSupport.stream(spliterator(), false).onClose(this::close);
  }

  /** Returns the remaining items. Those of a member of a group are never split. */
  @Override
  public final Spliterator<T> spliterator() {
    int traits = Spliterator.ORDERED | Spliterator.NONNULL;
    Spliterator<T> all = Spliterators.spliteratorUnknownSize(items, traits);
    if (!marksByFetching()) {
      return all;
    }
    // A split reads ahead, and so would mark items that are not processed yet.
    return new Spliterators.AbstractSpliterator<T>(Long.MAX_VALUE, traits) {
      @Override
      public boolean tryAdvance(Consumer<? super T> action) {
        return all.tryAdvance(action);
      }

      @Override
      public Spliterator<T> trySplit() {
        return null;
      }
    };
  }

  /** Ends the iteration and its call. Closing again does nothing. */
  @Override
  public final void close() {
    closed = true;
    abortCall();
    cleanUp();
  }

  /** Cancels the present call. Any thread may do that. */
  final void abortCall() {
    if (running != null) {
      running.abort(Failure.CANCELLED);
    }
  }

  /** Frees what the cursor holds beside its call. Each closing calls it. */
  void cleanUp() {}

  /** Tells whether each fetch marks the item before it as processed. */
  boolean marksByFetching() {
    return false;
  }

  /** Waits for further items, of which there may be none. It returns null at the end. */
  abstract List<T> fetch();

  /** Makes some work the one that closing aborts. */
  final <R> Work<R> track(Work<R> work) {
    running = work;
    if (closed) {
      work.abort(Failure.CANCELLED);
    }
    return work;
  }

  private final class Items implements Iterator<T> {
    private Iterator<T> fetched = Collections.emptyIterator();
    private RuntimeException failure;

    @Override
    public boolean hasNext() {
      if (failure != null) {
        throw failure;
      }
      try {
        while (!closed) {
          caller.cluster().checkOpen();
          if (fetched.hasNext()) {
            return true;
          }
          fetchMore();
        }
      } catch (RuntimeException e) {
        if (!closed) {
          failure = e;
          try {
            close();
          } catch (RasputinException also) {
            e.addSuppressed(also);
          }
          throw e;
        }
      }
      return false;
    }

    @Override
    public T next() {
      // An item that hasNext has promised is delivered even if the cursor was closed meanwhile.
      if (!fetched.hasNext() && !hasNext()) {
        throw new NoSuchElementException();
      }
      return fetched.next();
    }

    private void fetchMore() {
      if (Thread.currentThread().isInterrupted()) {
        throw Failure.INTERRUPTED.toException();
      }
      List<T> more = fetch();
      if (more == null) {
        close();
      } else {
        fetched = more.iterator();
      }
    }
  }
}

// Notices a node that has frozen or vanished, long before an attempt times out [L-35].

package rasputin.client;

import com.google.protobuf.Empty;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import java.util.List;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongPredicate;

/** Watches the calls of one connection with one timer. It is thread-safe. */
final class Lookout {
  /** On a slow network, a health check would wait behind a larger request. */
  static final int WATCHED_BYTES_MAX = 64 << 10;

  private static final long QUIET_MIN = TimeUnit.MILLISECONDS.toNanos(500);
  private static final long LAST_CHANCE = TimeUnit.MILLISECONDS.toNanos(50);
  private static final int STANDBYS_MAX = 5;

  /** This node has answered two checks in this time. */
  private record Standby(Node node, long nanos) {}

  /** This many streams and large requests are under way. They explain any silence. */
  final AtomicInteger transfers = new AtomicInteger();

  private final AtomicInteger calls = new AtomicInteger();
  private final AtomicBoolean timed = new AtomicBoolean();
  /** The connection then had its last answer, or got a call while it had none. */
  private volatile long quietSince;

  /** Counts a call until {@link #unwatch}. Its route must have the connection. */
  void watch(Cluster cluster, Route route, long attemptTimeout) {
    if (calls.getAndIncrement() == 0) {
      endQuiet();
    }
    setTimer(cluster, route, Math.max(attemptTimeout / 6, QUIET_MIN));
  }

  void unwatch() {
    calls.decrementAndGet();
  }

  void endQuiet() {
    quietSince = System.nanoTime();
  }

  private void setTimer(Cluster cluster, Route route, long patience) {
    if (calls.get() == 0 || !timed.compareAndSet(false, true)) {
      return;
    }
    long since = quietSince;
    Runnable again = () -> {
      timed.set(false);
      setTimer(cluster, route, patience);
    };
    cluster.threads.schedule(since + patience - System.nanoTime(), () -> {
      if (calls.get() == 0 || quietSince != since) {
        again.run();
        return;
      }
      cluster.threads.submit(() -> {
        try {
          examine(cluster, route, patience, since);
        } finally {
          endQuiet();
          again.run();
        }
      });
    });
  }

  /**
   * Leaves the node if it is silent while another one answers. Without that standby, the cause may
   * be this process, its network, or a load on all nodes.
   */
  private void examine(Cluster cluster, Route route, long patience, long since) {
    List<Node> others = cluster.rotation.othersThan(route.node());
    if (others.isEmpty() || route.connection.isKept() || transfers.get() > 0) {
      return;
    }
    // The checks on the old connection may wait behind a large response, which no request
    // foretells. So it counts as an answer if the node takes a new one.
    ManagedChannel fresh = route.node().open(route.credentials());
    LongPredicate silent = nanos -> ping(cluster, route.node(), nanos) == Code.DEADLINE_EXCEEDED
        && quietSince == since && transfers.get() == 0
        && fresh.getState(false) != ConnectivityState.READY;
    try {
      cluster.threads.schedule(patience / 2, () -> fresh.getState(true));
      if (!silent.test(patience)) {
        return;
      }
      Standby standby = firstToAnswer(cluster, others, patience);
      if (standby != null && silent.test(standby.nanos + LAST_CHANCE)) {
        cluster.moveOn(route);
        cluster.rotation.moveTo(standby.node);
        route.connection.abandon();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } finally {
      fresh.shutdownNow();
    }
  }

  /**
   * Asks one node after another, without waiting for the former ones, because any may be a further
   * address of the silent node. Returns null if none answers.
   */
  private static Standby firstToAnswer(Cluster cluster, List<Node> others, long patience)
      throws InterruptedException {
    BlockingQueue<Standby> answered = new ArrayBlockingQueue<>(STANDBYS_MAX);
    for (Node node : others.subList(0, Math.min(others.size(), STANDBYS_MAX))) {
      cluster.threads.submit(() -> {
        long began = System.nanoTime();
        // With the second check, the fresh connection has had time for four round trips.
        if (ping(cluster, node, 2 * patience) == null && ping(cluster, node, patience) == null) {
          answered.add(new Standby(node, System.nanoTime() - began));
        }
      });
      Standby first = answered.poll(patience / STANDBYS_MAX, TimeUnit.NANOSECONDS);
      if (first != null) {
        return first;
      }
    }
    return answered.poll(2 * patience, TimeUnit.NANOSECONDS);
  }

  /** Returns the code of the failure, or null after an answer. */
  private static Code ping(Cluster cluster, Node node, long nanos) {
    Route route = new Route(node, 0, cluster.credentials(), node.clusterId != 0);
    try {
      Probe.ask(cluster, route, Nearest.HEALTH_CHECK, Empty.getDefaultInstance(), nanos);
      return null;
    } catch (RasputinException e) {
      return e.code();
    }
  }
}

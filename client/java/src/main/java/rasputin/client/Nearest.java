// Moves a client that makes stale reads to its nearest endpoint [L-25].

package rasputin.client;

import com.google.protobuf.Empty;
import com.google.protobuf.Int32Value;
import com.google.protobuf.MessageLite;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import rasputin.client.internal.KvProto;

/** It times health checks in the background. It is thread-safe. */
final class Nearest {
  /** The answer has one number, and so the encoding of this type. */
  static final Method<Int32Value> HEALTH_CHECK =
      Method.ofFullName("grpc.health.v1.Health/Check", Int32Value.parser());
  private static final int SERVING = 1;
  private static final int CHECKS = 3;
  private static final long INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(30);
  private static final long MARGIN_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

  private final Cluster cluster;
  private final AtomicLong due = new AtomicLong(System.nanoTime());

  Nearest(Cluster cluster) {
    this.cluster = cluster;
  }

  /** Begins a search if this is a stale read and one is due. */
  void note(MessageLite request) {
    boolean stale = (request instanceof KvProto.GetRequest get && get.getStalenessMaxMs() != 0)
        || (request instanceof KvProto.ScanRequest scan && scan.getStalenessMaxMs() != 0);
    if (!stale || cluster.size() < 2) {
      return;
    }
    long now = System.nanoTime();
    long then = due.get();
    if (now - then >= 0 && due.compareAndSet(then, now + INTERVAL_NANOS)) {
      cluster.threads.submit(this::search);
    }
  }

  private void search() {
    Node present = cluster.route().node();
    List<Node> others = new ArrayList<>(cluster.rotation.nodes());
    others.remove(present);
    Collections.shuffle(others);
    long least = roundTrip(present);
    for (Node other : others) {
      if (least <= MARGIN_NANOS) {
        return;
      }
      long nanos = roundTrip(other);
      if (nanos >= 0 && 2 * nanos + MARGIN_NANOS < least) {
        least = nanos;
        cluster.rotation.moveTo(other);
      }
    }
  }

  /** Returns -1 unless the node says that it serves. */
  private long roundTrip(Node node) {
    Route route = new Route(node, 0, cluster.credentials(), false);
    long least = Long.MAX_VALUE;
    try {
      for (int i = 0; i < CHECKS; i++) {
        long began = System.nanoTime();
        Int32Value status = Probe.ask(cluster, route, HEALTH_CHECK, Empty.getDefaultInstance());
        if (status.getValue() != SERVING) {
          return -1;
        }
        least = Math.min(least, System.nanoTime() - began);
      }
    } catch (RasputinException e) {
      return -1;
    }
    return least;
  }
}

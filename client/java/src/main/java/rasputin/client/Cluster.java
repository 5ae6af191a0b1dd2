// What all calls of one client share.

package rasputin.client;

import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadLocalRandom;

/** The nodes, credentials, request ids and threads of one client. It is thread-safe. */
final class Cluster {
  final Session session = new Session();
  final Threads threads;
  final long silenceNanos;
  /** This holds the numbers of partitions of the logs that were appended to by key. */
  final Map<String, Catalog.PartitionCount> partitionCounts = new ConcurrentHashMap<>();

  private final InstantSource wallClock;
  private final List<Node> nodes;
  private final CredentialFiles credentials;
  private final Set<Abortable> running = ConcurrentHashMap.newKeySet();
  private volatile Choice choice;
  private volatile boolean closed;

  /** Something that ends when the client is closed. */
  interface Abortable {
    /** Ends it soon, with this failure. It does not block, and may be called again. */
    void abort(Failure why);
  }

  private record Choice(int index, long turn) {}

  Cluster(List<Endpoint> endpoints, CredentialFiles credentials, long silence, Executor executor,
      InstantSource wallClock) {
    this.wallClock = wallClock;
    this.credentials = credentials;
    silenceNanos = silence;
    nodes = endpoints.stream().distinct().map(Node::new).toList();
    choice = new Choice(ThreadLocalRandom.current().nextInt(nodes.size()), 1);
    threads = new Threads(executor);
    try {
      // This loads gRPC's classes, which would otherwise use up the time of the first call.
      nodes.forEach(node -> node.connection(credentials.current(), false));
    } catch (RuntimeException e) {
      close();
      throw e;
    }
  }

  int size() {
    return nodes.size();
  }

  Stopwatch startStopwatch() {
    return Stopwatch.start(wallClock);
  }

  Route route() {
    Choice now = choice;
    return new Route(nodes.get(now.index), now.turn, credentials.current());
  }

  /**
   * Leaves the node of a failed attempt, unless another call has done so. Going round the list
   * always leads to the node that was left longest ago, so it avoids the others [L-1].
   */
  synchronized void moveOn(Route failed) {
    if (choice.turn == failed.turn()) {
      choice = new Choice((choice.index + 1) % nodes.size(), choice.turn + 1);
    }
  }

  /** Reads the files at once, and tells whether they differ from those of a refused attempt. */
  boolean renewCredentials(Route refused) {
    return credentials.afterRefusal() != refused.credentials();
  }

  /** Returns the failure of an attempt that got no connection [L-2]. */
  Failure unreachable(Node node, Failure cause) {
    String what = cause.isHandshake() ? "the TLS handshake with " : "the connection to ";
    String message = "no node of " + nodes + " could be reached; " + what + node + " failed: "
        + cause.explanation();
    return Failure.of(Code.UNAVAILABLE, Reason.STORE_UNREACHABLE, message, cause.cause());
  }

  /** Lets closing abort something. If the client is closed already, that happens at once. */
  void enter(Abortable work) {
    running.add(work);
    if (closed) {
      work.abort(Failure.CLOSED);
    }
  }

  void leave(Abortable work) {
    running.remove(work);
  }

  void checkOpen() {
    if (closed) {
      throw Failure.CLOSED.toException();
    }
  }

  void close() {
    closed = true;
    running.forEach(work -> work.abort(Failure.CLOSED));
    nodes.forEach(Node::close);
    threads.close();
  }
}

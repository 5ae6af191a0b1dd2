// What all calls of one client share.

package rasputin.client;

import io.grpc.ClientInterceptor;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;

/** The nodes, credentials, request ids and threads of one client. It is thread-safe. */
final class Cluster {
  final Session session = new Session();
  final Gate commitGate = new Gate();
  private final Gate coldGate = new Gate();
  final Threads threads;
  final Rotation rotation;
  final Nearest nearest = new Nearest(this);
  final RollCall rollCall = new RollCall(this);
  /** This is null if routing is switched off. */
  final Leaders leaders;
  final long silenceNanos;
  final System.Logger logger;
  final Outage outage;
  final List<ClientInterceptor> interceptors;
  /** Each call carries it, unless it is null [L-47]. */
  final String tag;
  /** This counts the appends that have taken the partitions in turn. */
  final AtomicLong appendTurn = new AtomicLong();
  /** This holds the numbers of partitions of the logs that were appended to by key. */
  final Map<String, Catalog.PartitionCount> partitionCounts = new ConcurrentHashMap<>();
  final Buffers buffers;

  private final InstantSource wallClock;
  private final CredentialFiles credentials;
  private final Set<Abortable> running = ConcurrentHashMap.newKeySet();
  private volatile boolean closed;

  /** Something that ends when the client is closed. */
  interface Abortable {
    /** Ends it soon, with this failure. It does not block, and may be called again. */
    void abort(Failure why);
  }

  Cluster(List<Endpoint> endpoints, CredentialFiles credentials, long silence, Executor executor,
      InstantSource wallClock, Leaders.Routing routing, System.Logger logger,
      List<ClientInterceptor> interceptors, String tag) {
    this.logger = logger;
    this.interceptors = interceptors;
    this.tag = tag;
    buffers = new Buffers(logger);
    outage = new Outage(logger, endpoints);
    this.wallClock = wallClock;
    this.credentials = credentials;
    silenceNanos = silence;
    threads = new Threads(executor);
    rotation = new Rotation(endpoints, threads);
    leaders = routing == Leaders.Routing.NEVER ? null : new Leaders(this, routing);
    try {
      // This loads gRPC's classes, which would otherwise use up the time of the first call.
      rotation.nodes().forEach(node -> node.acquire(credentials.current(), false).release());
      rotation.lookUp();
    } catch (RuntimeException e) {
      close();
      throw e;
    }
  }

  int size() {
    return rotation.nodes().size();
  }

  Stopwatch startStopwatch() {
    return Stopwatch.start(wallClock);
  }

  Route route() {
    return rotation.route(credentials.current());
  }

  /** Returns the route to a leader, or to the present endpoint if that is null. */
  Route route(Node leader) {
    Route usual = route();
    return leader == null ? usual : new Route(leader, usual.turn(), usual.credentials(), true);
  }

  /**
   * Returns the gate for a call on a key, or null if it needs none. Thousands of attempts that wait
   * for a connection, and begin anew each second, would leave no time for making it.
   */
  Gate gateForKeys() {
    Route usual = route();
    return coldGate.isFull() || !usual.node().isEstablished(usual.credentials()) ? coldGate : null;
  }

  Credentials credentials() {
    return credentials.current();
  }

  /** Leaves the node and the connection of a failed attempt [L-1]. */
  void moveOn(Route failed) {
    if (failed.direct) {
      leaders.avoid(failed.node());
      Route usual = route();
      if (usual.node().endpoint.equals(failed.node().endpoint)) {
        rotation.moveOn(usual.turn());
      }
      return;
    }
    rotation.moveOn(failed.turn());
    Node.Connection connection = failed.connection;
    if (connection != null) {
      connection.leave();
    }
  }

  /** Reads the files at once, and tells whether they differ from those of a refused attempt. */
  boolean renewCredentials(Route refused) {
    return credentials.afterRefusal() != refused.credentials();
  }

  /** Returns the failure of an attempt that got no connection [L-2]. */
  Failure unreachable(Node node, Failure cause) {
    String what = cause.isHandshake() ? "the TLS handshake with " : "the connection to ";
    String message = "no node of " + rotation.endpoints + " could be reached; " + what + node
        + " failed: " + cause.explanation();
    return Failure.unreached(message, cause.cause());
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
    RasputinException failure = closed ? null : buffers.finishAtClose();
    closed = true;
    // Another thread may have made a recorder meanwhile.
    buffers.recorders.forEach(recorder -> recorder.closeBy(System.nanoTime()));
    running.forEach(work -> work.abort(Failure.CLOSED));
    rotation.close();
    if (leaders != null) {
      leaders.close();
    }
    threads.close();
    buffers.unhook();
    if (failure != null) {
      throw failure;
    }
  }
}

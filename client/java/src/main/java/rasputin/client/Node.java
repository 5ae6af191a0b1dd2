// The connections to one address [L-1] [L-12].

package rasputin.client;

import io.grpc.ConnectivityState;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * One address. Calls that last have connections of their own, as many as they need, because a node
 * takes only 1,024 calls on one, and they must not crowd out the others. It is thread-safe.
 */
final class Node {
  private static final long RECONNECT_AFTER_FAILURE = TimeUnit.MILLISECONDS.toNanos(200);
  /** A handshake may wait so long in a node's line, and would lose its place if it began anew. */
  private static final long RECONNECT_AFTER_SILENCE = TimeUnit.SECONDS.toNanos(10);
  /** A sole address may be a balancer's. Only a new connection leads past a frozen node there. */
  private static final long RECONNECT_TO_SOLE = TimeUnit.SECONDS.toNanos(5);
  /** A connection on which a call fails is replaced unless it is younger than this. */
  private static final long AGE_MIN = TimeUnit.SECONDS.toNanos(1);
  private static final int KEPT_PER_WAIT = 10;
  private static final long KEPT_MAX = TimeUnit.SECONDS.toNanos(10);
  private static final int LASTING_CALLS_MAX = 500;
  private static final int PING_SECONDS = 10;
  private static final int METADATA_BYTES = 1 << 20;

  final Endpoint endpoint;
  /** This is empty unless the endpoint's name has several addresses. */
  final String ip;
  /** This is 0 unless the address is that of a leader. Each call then carries it [L-18]. */
  final long clusterId;
  final RollCall.Answer answer = new RollCall.Answer();
  /** Replaced connections stay here until their calls have ended. */
  private final List<Connection> connections = new ArrayList<>();
  private boolean retired;
  private boolean closed;

  Node(Endpoint endpoint, String ip) {
    this(endpoint, ip, 0);
  }

  Node(Endpoint endpoint, String ip, long clusterId) {
    this.clusterId = clusterId;
    this.endpoint = endpoint;
    this.ip = ip;
  }

  /** Returns a connection, which must be released, or null if the client is closed. */
  Connection acquire(Credentials credentials, boolean lasting) {
    Connection made;
    synchronized (this) {
      if (closed) {
        return null;
      }
      for (Connection known : connections) {
        known.replaced |= known.generation < credentials.tlsGeneration();
        if (!known.replaced && known.lasting == lasting
            && (!lasting || known.users < LASTING_CALLS_MAX)) {
          known.users++;
          return known;
        }
      }
      made = new Connection(open(credentials), credentials.tlsGeneration(), lasting);
      made.replaced = retired;
      connections.add(made);
    }
    closeUnused();
    return made;
  }

  /** Tells whether a short call would get a connection that is established. */
  synchronized boolean isEstablished(Credentials credentials) {
    for (Connection known : connections) {
      if (!known.replaced && !known.lasting && known.generation >= credentials.tlsGeneration()) {
        return known.isReady();
      }
    }
    return false;
  }

  /** Lets the calls of an address that is no longer used come to their end. */
  void retire() {
    synchronized (this) {
      retired = true;
      connections.forEach(connection -> connection.replaced = true);
    }
    closeUnused();
  }

  void close() {
    List<Connection> all;
    synchronized (this) {
      closed = true;
      all = List.copyOf(connections);
    }
    all.forEach(connection -> connection.channel.shutdownNow());
  }

  @Override
  public String toString() {
    return ip.isEmpty() ? endpoint.toString() : endpoint + " (" + ip + ")";
  }

  private void closeUnused() {
    List<Connection> unused;
    synchronized (this) {
      unused = connections.stream().filter(one -> one.replaced && one.users == 0).toList();
      connections.removeAll(unused);
    }
    unused.forEach(connection -> connection.channel.shutdownNow());
  }

  /** Listeners run on gRPC's event loop. They never block, and never run a user's code. */
  ManagedChannel open(Credentials credentials) {
    try {
      String host = ip.isEmpty() ? endpoint.host() : ip;
      var builder = Grpc.newChannelBuilderForAddress(host, endpoint.port(), credentials.tls());
      if (!ip.isEmpty()) {
        // gRPC checks the node's certificate against the authority.
        builder.overrideAuthority(endpoint.toString());
      }
      return builder
          .directExecutor()
          .disableRetry()
          .disableServiceConfigLookUp()
          .proxyDetector(address -> null)
          .maxInboundMessageSize(Integer.MAX_VALUE)
          .maxInboundMetadataSize(METADATA_BYTES)
          .keepAliveTime(PING_SECONDS, TimeUnit.SECONDS)
          .keepAliveTimeout(PING_SECONDS, TimeUnit.SECONDS)
          .build();
    } catch (IllegalArgumentException e) {
      String message = "gRPC cannot use the endpoint " + endpoint + ": " + e.getMessage();
      throw Failure.of(Code.INVALID_ARGUMENT, Reason.INVALID_ARGUMENT, message, e).toException();
    }
  }

  /** A channel that connects again when it is asked, instead of by gRPC's growing backoff. */
  final class Connection {
    final ManagedChannel channel;
    final Lookout lookout = new Lookout();
    private final int generation;
    private final boolean lasting;
    private volatile long begun = System.nanoTime();
    private volatile long keptUntil = begun + AGE_MIN;
    /** The node's lock guards these two. */
    private int users = 1;
    private boolean replaced;

    private Connection(ManagedChannel channel, int generation, boolean lasting) {
      this.channel = channel;
      this.generation = generation;
      this.lasting = lasting;
    }

    void release() {
      synchronized (Node.this) {
        if (--users > 0 || !replaced) {
          return;
        }
      }
      closeUnused();
    }

    /**
     * Keeps the connection the longer, the longer a call has waited for it. In a burst of
     * handshakes, replacing it would slow down the others, whose calls would then time out too.
     */
    void noteWait(long began) {
      long now = System.nanoTime();
      long kept = Math.min(Math.max(KEPT_PER_WAIT * (now - began), AGE_MIN), KEPT_MAX);
      keptUntil = now + Math.max(keptUntil - now, kept);
    }

    boolean isReady() {
      return channel.getState(false) == ConnectivityState.READY;
    }

    boolean isKept() {
      return System.nanoTime() - keptUntil < 0;
    }

    /** Notes a failed call. A balancer may lead the next connection to another node. */
    void leave() {
      synchronized (Node.this) {
        replaced |= !isKept();
      }
      closeUnused();
    }

    /** Ends its calls, which are then repeated. */
    void abandon() {
      synchronized (Node.this) {
        replaced = true;
      }
      channel.shutdownNow();
    }

    /** Tells whether the connection is established. If it has failed, the next call begins anew. */
    boolean prepare(boolean soleAddress) {
      ConnectivityState state = channel.getState(false);
      if (state == ConnectivityState.READY) {
        return true;
      }
      long now = System.nanoTime();
      boolean failed = state == ConnectivityState.TRANSIENT_FAILURE;
      long patience = soleAddress ? RECONNECT_TO_SOLE : RECONNECT_AFTER_SILENCE;
      if (state == ConnectivityState.IDLE) {
        begun = now;
      } else if (now - begun > (failed ? RECONNECT_AFTER_FAILURE : patience)) {
        begun = now;
        channel.enterIdle();
      }
      return false;
    }
  }
}

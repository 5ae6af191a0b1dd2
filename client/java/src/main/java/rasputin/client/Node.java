// The connections to one endpoint [L-1].

package rasputin.client;

import io.grpc.ConnectivityState;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import java.util.concurrent.TimeUnit;

/**
 * One endpoint. Calls that last have a connection of their own, because a node takes only 1,024
 * calls on one, and subscriptions must not crowd out the others. It is thread-safe.
 */
final class Node {
  private static final long RECONNECT_AFTER_FAILURE = TimeUnit.MILLISECONDS.toNanos(200);
  private static final long RECONNECT_AFTER_SILENCE = TimeUnit.SECONDS.toNanos(15);
  private static final int PING_SECONDS = 10;
  private static final int METADATA_BYTES = 1 << 20;

  private final Endpoint endpoint;
  private final Connection[] connections = new Connection[2];
  private boolean closed;

  Node(Endpoint endpoint) {
    this.endpoint = endpoint;
  }

  /** Returns the connection for these credentials, or null if the client is closed. */
  Connection connection(Credentials credentials, boolean lasting) {
    int kind = lasting ? 1 : 0;
    Connection former;
    Connection made;
    synchronized (this) {
      former = connections[kind];
      if (closed) {
        return null;
      }
      if (former != null && former.generation >= credentials.tlsGeneration()) {
        return former;
      }
      made = new Connection(open(credentials), credentials.tlsGeneration());
      connections[kind] = made;
    }
    if (former != null) {
      former.channel.shutdown();
    }
    return made;
  }

  void close() {
    synchronized (this) {
      closed = true;
    }
    for (Connection connection : connections) {
      if (connection != null) {
        connection.channel.shutdownNow();
      }
    }
  }

  @Override
  public String toString() {
    return endpoint.toString();
  }

  /** Listeners run on gRPC's event loop. They never block, and never run a user's code. */
  private ManagedChannel open(Credentials credentials) {
    try {
      return Grpc.newChannelBuilderForAddress(endpoint.host(), endpoint.port(), credentials.tls())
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
  static final class Connection {
    final ManagedChannel channel;
    private final int generation;
    private volatile long begun = System.nanoTime();

    private Connection(ManagedChannel channel, int generation) {
      this.channel = channel;
      this.generation = generation;
    }

    /** Tells whether the connection is established. If it has failed, the next call begins anew. */
    boolean prepare() {
      ConnectivityState state = channel.getState(false);
      if (state == ConnectivityState.READY) {
        return true;
      }
      long now = System.nanoTime();
      boolean failed = state == ConnectivityState.TRANSIENT_FAILURE;
      if (state == ConnectivityState.IDLE) {
        begun = now;
      } else if (now - begun > (failed ? RECONNECT_AFTER_FAILURE : RECONNECT_AFTER_SILENCE)) {
        begun = now;
        channel.enterIdle();
      }
      return false;
    }
  }
}

// Keeps the calls for a leader from reaching another cluster [L-18].

package rasputin.client;

import io.grpc.CallCredentials;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.Status;
import java.net.SocketAddress;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Adds the cluster's id to each call. Nodes before version 0.3.0 ignore it, and gRPC reconnects
 * without a word, so calls also fail unsent on any connection but the first, which was checked.
 * Credentials are the hook that gRPC runs after it has chosen the connection. It is thread-safe.
 */
final class ClusterGuard extends CallCredentials {
  private static final Metadata.Key<String> HEADER =
      Metadata.Key.of("rasputin-cluster", Metadata.ASCII_STRING_MARSHALLER);

  /** This is 0 if the cluster has not told it. */
  final long clusterId;
  /** Each connection has its own object, even if it has the port of an earlier one. */
  private final AtomicReference<SocketAddress> first = new AtomicReference<>();
  private volatile boolean reconnected;

  ClusterGuard(long clusterId) {
    this.clusterId = clusterId;
  }

  boolean hasReconnected() {
    return reconnected;
  }

  @Override
  public void applyRequestMetadata(RequestInfo call, Executor unused, MetadataApplier applier) {
    SocketAddress local = call.getTransportAttrs().get(Grpc.TRANSPORT_ATTR_LOCAL_ADDR);
    if (local == null || first.get() != local && !first.compareAndSet(null, local)) {
      reconnected = true;
      applier.fail(Status.UNAVAILABLE.withDescription("the connection to the leader has ended"));
      return;
    }
    Metadata headers = new Metadata();
    if (clusterId != 0) {
      headers.put(HEADER, Long.toUnsignedString(clusterId));
    }
    applier.apply(headers);
  }

  /** Older versions of gRPC demand this method. */
  @SuppressWarnings("deprecation")
  public void thisUsesUnstableApi() {}
}

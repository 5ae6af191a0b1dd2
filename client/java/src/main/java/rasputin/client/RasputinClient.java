// The entry point of the library.

package rasputin.client;

import io.grpc.ClientInterceptor;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * A client of one cluster. Make one for the whole program, and share it between threads. Its own
 * calls on keys go to the collection {@code default}.
 *
 * <pre>{@code
 * try (RasputinClient client = RasputinClient.connect("node1", "node2", "node3")) {
 *   client.set("greeting", "hello");
 * }
 * }</pre>
 *
 * <p>The client chooses a node, leaves it when it fails, and repeats calls so that a write takes
 * effect once.
 */
public final class RasputinClient extends KeyCollection implements AutoCloseable {
  private RasputinClient(Caller caller) {
    super(caller);
  }

  /** Makes a client with the default options. See {@link Builder#endpoints(List)}. */
  public static RasputinClient connect(String... endpoints) {
    return builder().endpoints(endpoints).build();
  }

  /** Returns a builder with the default options and no endpoints. */
  public static Builder builder() {
    return new Builder();
  }

  /** Returns a view of a collection of keys. */
  public KeyCollection collection(String name) {
    return new KeyCollection(caller.in(name));
  }

  /** Returns a view of a collection of logs. */
  public LogCollection logs(String name) {
    return new LogCollection(caller.in(name));
  }

  /** Returns a view of a collection of objects. */
  public ObjectCollection objects(String name) {
    return new ObjectCollection(caller.in(name));
  }

  /** Returns a view of a collection of time series. */
  public TimeseriesCollection timeseries(String name) {
    return new TimeseriesCollection(caller.in(name));
  }

  /** Returns the calls for client leases. */
  public Leases leases() {
    return new Leases(caller);
  }

  /** Returns the calls that create, describe, change and drop collections. */
  public Catalog catalog() {
    return new Catalog(caller);
  }

  /**
   * Closes the producers and pipelines, which waits for their results, and gives recorders five
   * seconds. It also waits for asynchronous writes up to their timeout, unless a thread is in their
   * {@code join} or {@code get}. It then ends all calls, cursors and threads, and later calls fail
   * at once. Leases are no longer renewed, but not revoked. Closing again does nothing. An
   * interrupt ends the wait, and a shutdown hook waits for five seconds in all.
   *
   * @throws RasputinException A producer, a pipeline or an asynchronous write has failed, and the
   *     program has not learnt of that. The client is closed all the same.
   */
  @Override
  public void close() {
    caller.cluster().close();
  }

  /** Collects the options of a client. It is not thread-safe. */
  public static final class Builder {
    private List<Endpoint> endpoints = List.of();
    private long timeout = TimeUnit.SECONDS.toNanos(10);
    /** A range knows a request id for ten minutes, so it recognises each repeat in this time. */
    private long deliveryTimeout = TimeUnit.MINUTES.toNanos(5);
    private long attemptTimeout = TimeUnit.SECONDS.toNanos(3);
    private long silenceTimeout = TimeUnit.SECONDS.toNanos(10);
    private Path certsDir;
    private Path tokenFile;
    private String tag;
    private Executor executor;
    private System.Logger logger = System.getLogger("rasputin.client");
    private final List<ClientInterceptor> interceptors = new ArrayList<>();
    private Leaders.Routing routing = Leaders.Routing.UNLESS_PROXIED;

    private Builder() {}

    /** Names the nodes; see {@link #endpoints(List)}. */
    public Builder endpoints(String... addresses) {
      return endpoints(List.of(addresses));
    }

    /**
     * Names one or more nodes as {@code host:port}. A host without a port has 8880, and an IPv6
     * address stands in brackets. A string may list several, as in {@code "a:1,b:2"}.
     */
    public Builder endpoints(List<String> addresses) {
      endpoints = addresses.stream()
          .flatMap(list -> Stream.of(list.split(",", -1))).map(Endpoint::parse).toList();
      return this;
    }

    /**
     * Sets the time of a call with all its attempts. The default is 10 seconds, but five minutes
     * for the batches of a producer, the operations of a pipeline and a queued transaction.
     */
    public Builder timeout(Duration time) {
      timeout = Limits.timeout(time);
      deliveryTimeout = timeout;
      return this;
    }

    /** Sets the time of one attempt. The default is 3 seconds. */
    public Builder attemptTimeout(Duration time) {
      attemptTimeout = Limits.timeout(time);
      return this;
    }

    /** Sets when subscriptions and readers of logs leave a silent node. The default is 10 s. */
    public Builder silenceTimeout(Duration time) {
      silenceTimeout = Limits.timeout(time);
      return this;
    }

    /**
     * Switches TLS on. The folder holds {@code ca.crt}, and {@code tls.crt} with {@code tls.key}
     * unless a token is used. The client notices when the files are renewed.
     */
    public Builder certsDir(Path folder) {
      certsDir = Objects.requireNonNull(folder);
      return this;
    }

    /** Sends the token in this file with each call. It needs {@link #certsDir}. */
    public Builder tokenFile(Path file) {
      tokenFile = Objects.requireNonNull(file);
      return this;
    }

    /**
     * Names the program in {@code rasputin top} and among slow calls.
     *
     * @throws RasputinException.InvalidArgument It does not consist of 1 to 64 letters, digits,
     *     dots, hyphens and underscores.
     */
    public Builder tag(String name) {
      if (!name.matches("[A-Za-z0-9._-]{1,64}")) {
        throw Limits.invalid(
            "the tag must have 1 to 64 ASCII letters, digits, dots, hyphens and underscores");
      }
      tag = name;
      return this;
    }

    /**
     * Says whether operations on single keys go straight to the node that leads the key, if its own
     * address can be reached. Otherwise all calls go to the endpoints. By default, leaders are
     * called if an endpoint is a node's own address and not a proxy's.
     */
    public Builder routing(boolean toLeaders) {
      routing = toLeaders ? Leaders.Routing.ALWAYS : Leaders.Routing.NEVER;
      return this;
    }

    /**
     * Completes futures on this executor, which the client never shuts down. By default the client
     * uses threads of its own, and starts more while continuations block them. With a bounded
     * executor, its tasks must not wait for the client's futures, nor flush or close a pipeline.
     */
    public Builder executor(Executor forFutures) {
      executor = Objects.requireNonNull(forFutures);
      return this;
    }

    /**
     * Replaces the logger {@code rasputin.client}, which gets repeats at the debug level and
     * outages as warnings. It may run on gRPC's event loop, so it must not call the client.
     */
    public Builder logger(System.Logger target) {
      logger = Objects.requireNonNull(target);
      return this;
    }

    /**
     * Adds an interceptor of gRPC, which sees each attempt as a streaming call. The first one is
     * the outermost. It may run on gRPC's event loop, so it must not block.
     */
    public Builder intercept(ClientInterceptor interceptor) {
      interceptors.add(Objects.requireNonNull(interceptor));
      return this;
    }

    /**
     * Makes the client, without waiting for the network.
     *
     * @throws RasputinException.InvalidArgument There is no endpoint, or a file cannot be used.
     */
    public RasputinClient build() {
      return build(InstantSource.system());
    }

    /** Tests pass a wall clock that they can move. */
    RasputinClient build(InstantSource wallClock) {
      if (endpoints.isEmpty()) {
        throw Limits.invalid("a client needs at least one endpoint");
      }
      var credentials = new CredentialFiles(certsDir, tokenFile);
      var cluster = new Cluster(endpoints, credentials, silenceTimeout, executor, wallClock,
          routing, logger, List.copyOf(interceptors), tag);
      return new RasputinClient(
          new Caller(cluster, "", timeout, deliveryTimeout, attemptTimeout, null));
    }
  }
}

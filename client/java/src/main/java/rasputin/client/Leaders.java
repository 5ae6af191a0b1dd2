// Finds the leaders of keys, and connects to them.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import rasputin.client.internal.AdminProto;
import rasputin.client.internal.RangeProto;

/**
 * Lookups and connections are made in the background, and calls use only connections that are
 * established, so that none waits for them. It is thread-safe.
 */
final class Leaders {
  private static final Method<AdminProto.LookupRangeResponse> LOOKUP =
      Method.of("admin.v1.DirectoryService/LookupRange", AdminProto.LookupRangeResponse.parser());
  private static final long AVOID_NANOS = TimeUnit.SECONDS.toNanos(10);
  /** Names may change their addresses, so a node is compared with the endpoints again then. */
  private static final long COMPARE_AGAIN_NANOS = TimeUnit.MINUTES.toNanos(1);

  /** Says when a client calls leaders [L-17]. */
  enum Routing { NEVER, UNLESS_PROXIED, ALWAYS }

  private final Cluster cluster;
  private final LeaderTable table = new LeaderTable();
  private final Map<Endpoint, Node> connected = new ConcurrentHashMap<>();
  private final Map<Endpoint, Long> avoidedUntil = new ConcurrentHashMap<>();
  private volatile boolean closed;
  /** This and what follows belong to the one lookup that is under way. */
  private boolean mayRoute;
  private final Set<Endpoint> compared = new HashSet<>();
  private long comparedSince = System.nanoTime();

  Leaders(Cluster cluster, Routing routing) {
    mayRoute = routing == Routing.ALWAYS;
    this.cluster = cluster;
  }

  /** Returns the key's leader if there is a connection, or null. It begins a lookup that is due. */
  Node find(String collection, ByteString key) {
    if (!cluster.rollCall.isCalm()) {
      return null;
    }
    LeaderTable.Answer answer = table.find(collection, key, System.nanoTime());
    Node known = answer.leader() == null ? null : connected.get(answer.leader());
    Node leader = known != null && known.isEstablished(cluster.credentials()) ? known : null;
    if (answer.lookUp()) {
      cluster.threads.submit(() -> {
        try {
          Route route = cluster.route(leader);
          if (cluster.rollCall.admits(route)) {
            lookUp(collection, key, route);
          }
        } catch (RasputinException e) {
          return; // The calls keep their routes, and a later one asks again.
        } finally {
          table.endLookup();
        }
      });
    }
    return leader;
  }

  /** Other nodes may go on naming a leader that is silent only towards this client. */
  void avoid(Node leader) {
    avoidedUntil.put(leader.endpoint, System.nanoTime() + AVOID_NANOS);
    drop(leader);
  }

  void close() {
    closed = true;
    connected.values().forEach(Node::close);
  }

  /** Asks the node that gets the key's requests, which must have found the leader. */
  private void lookUp(String collection, ByteString key, Route known) {
    var request = AdminProto.LookupRangeRequest.newBuilder().setCollection(collection).setKey(key);
    AdminProto.LookupRangeResponse found = Probe.ask(cluster, known, LOOKUP, request.build());
    var described = found.getRoute().getRange();
    KeyRange range = new KeyRange(userKey(described.getStartKey(), described.getCollectionId()),
        userKey(described.getEndKey(), described.getCollectionId()));
    if (!range.contains(new Bytes(key))) {
      return;
    }
    mayRoute = mayRoute || namesAnEndpoint(found);
    long clusterId = found.getClusterId();
    Endpoint leader = found.getStoresList().stream()
        .filter(store -> mayRoute && clusterId != 0)
        .filter(store -> store.getStoreId() == found.getRoute().getLeaderStoreId())
        .map(store -> Endpoint.parse(store.getClientAddress())).findAny().orElse(null);
    long now = System.nanoTime();
    avoidedUntil.values().removeIf(until -> now - until >= 0);
    connected.values().stream()
        .filter(node -> !node.isEstablished(known.credentials()) || node.clusterId != clusterId)
        .forEach(this::drop);
    table.learn(collection, range, leader, now);
    if (leader != null && !connected.containsKey(leader) && !avoidedUntil.containsKey(leader)) {
      connect(new Node(leader, "", clusterId), request.build());
    }
  }

  /**
   * A node may name an address that means another cluster on this machine, such as 127.0.0.1:8880
   * behind a tunnel. So the leader must tell the same cluster id [L-18].
   */
  private void connect(Node leader, AdminProto.LookupRangeRequest request) {
    boolean fit = false;
    try {
      var answer = Probe.ask(cluster, cluster.route(leader), LOOKUP, request);
      fit = answer.getClusterId() == leader.clusterId;
    } finally {
      if (fit) {
        connected.put(leader.endpoint, leader);
      } else {
        avoid(leader);
      }
      if (closed) {
        leader.close();
      }
    }
  }

  /** Tells whether an endpoint is the own address of a store or its node, and so no proxy. */
  private boolean namesAnEndpoint(AdminProto.LookupRangeResponse found) {
    if (System.nanoTime() - comparedSince >= COMPARE_AGAIN_NANOS) {
      compared.clear();
      comparedSince = System.nanoTime();
    }
    return found.getStoresList().stream().flatMap(Leaders::ownAddresses).filter(compared::add)
        .anyMatch(own -> cluster.rotation.endpoints.stream().anyMatch(own::isSameAddress));
  }

  /** The stores of a node have consecutive ports, and the first of them is the node's address. */
  private static Stream<Endpoint> ownAddresses(RangeProto.StoreDescriptor store) {
    Endpoint own = Endpoint.parse(store.getClientAddress());
    String number = store.getLocalityOrDefault("rasputin/store-number", "");
    if (!store.containsLocality("rasputin/node") || !number.matches("[1-9]\\d{0,4}")) {
      return Stream.of(own);
    }
    return Stream.of(own, new Endpoint(own.host(), own.port() - Integer.parseInt(number) + 1));
  }

  private void drop(Node leader) {
    connected.remove(leader.endpoint, leader);
    leader.retire();
  }

  /** A bound in another collection does not limit this one. */
  private static Bytes userKey(ByteString full, long collection) {
    boolean inside =
        full.size() >= Long.BYTES && full.asReadOnlyByteBuffer().getLong() == collection;
    return inside ? new Bytes(full.substring(Long.BYTES)) : Bytes.EMPTY;
  }
}

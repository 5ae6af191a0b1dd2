// The nodes of a client, and the one that it talks to [L-1].

package rasputin.client;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/**
 * Each address of a name is a node. Names are looked up in the background, at the start and after
 * failures. It is thread-safe.
 */
final class Rotation {
  /** While the first lookups are under way, calls look for their end at this interval. */
  static final long POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

  private static final long LOOKUP_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);
  /** After this time, calls go ahead with the address that gRPC chooses for a name. */
  private static final long FIRST_LOOKUP_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  final List<Endpoint> endpoints;
  private final Threads threads;
  private final Set<Endpoint> lookingUp = new HashSet<>();
  private volatile long lookedUp = System.nanoTime() - LOOKUP_INTERVAL_NANOS;
  private volatile boolean settled;
  private volatile Choice choice;
  private boolean closed;

  private record Choice(List<Node> nodes, int index, long turn) {}

  Rotation(List<Endpoint> given, Threads threads) {
    this.threads = threads;
    endpoints = given.stream().distinct().toList();
    List<Node> nodes = endpoints.stream().map(endpoint -> new Node(endpoint, "")).toList();
    choice = new Choice(nodes, ThreadLocalRandom.current().nextInt(nodes.size()), 1);
  }

  List<Node> nodes() {
    return choice.nodes;
  }

  Route route(Credentials credentials) {
    Choice now = choice;
    return new Route(now.nodes.get(now.index), now.turn, credentials, false);
  }

  /** Tells whether the first lookups are under way and still worth waiting for. */
  boolean isSettling() {
    if (!settled && System.nanoTime() - lookedUp >= FIRST_LOOKUP_NANOS) {
      settled = true;
    }
    return !settled;
  }

  /**
   * Leaves the node of this turn, unless another call has done so. Going round the list always
   * leads to the node that was left longest ago, so it avoids the others.
   */
  synchronized void moveOn(long turn) {
    if (choice.turn == turn) {
      choice = new Choice(choice.nodes, (choice.index + 1) % choice.nodes.size(), turn + 1);
      lookUp();
    }
  }

  /** Returns the nodes that have another address, the next one first. */
  List<Node> othersThan(Node suspect) {
    Choice now = choice;
    List<Node> others = new ArrayList<>(now.nodes);
    Collections.rotate(others, -now.index);
    others.removeIf(node -> node.toString().equals(suspect.toString()));
    return others;
  }

  /** Makes this node the present one, unless its name has lost it. */
  synchronized void moveTo(Node node) {
    int index = choice.nodes.indexOf(node);
    if (index >= 0) {
      choice = new Choice(choice.nodes, index, choice.turn + 1);
    }
  }

  /** Begins the lookups of all names, at most once a second. */
  synchronized void lookUp() {
    if (closed || System.nanoTime() - lookedUp < LOOKUP_INTERVAL_NANOS) {
      return;
    }
    lookedUp = System.nanoTime();
    for (Endpoint endpoint : endpoints) {
      if (endpoint.hasName() && lookingUp.add(endpoint)) {
        threads.submit(() -> found(endpoint, addressesOf(endpoint)));
      }
    }
    if (lookingUp.isEmpty()) {
      settled = true;
    }
  }

  void close() {
    synchronized (this) {
      closed = true;
    }
    nodes().forEach(Node::close);
  }

  /** Returns none if the lookup fails. A single address is left to gRPC, and so is empty. */
  private static List<String> addressesOf(Endpoint endpoint) {
    try {
      List<String> ips = Arrays.stream(InetAddress.getAllByName(endpoint.host()))
          .map(InetAddress::getHostAddress).distinct().toList();
      return ips.size() == 1 ? List.of("") : ips;
    } catch (UnknownHostException | SecurityException e) {
      return List.of();
    }
  }

  private synchronized void found(Endpoint endpoint, List<String> ips) {
    if (!closed && !ips.isEmpty()) {
      place(endpoint, new ArrayList<>(ips));
    }
    lookingUp.remove(endpoint);
    if (lookingUp.isEmpty()) {
      settled = true;
    }
  }

  /** The client stays with its node if that remains, and otherwise prefers a new address. */
  private void place(Endpoint endpoint, List<String> unknown) {
    List<Node> nodes = new ArrayList<>();
    int successor = 0;
    for (Node node : choice.nodes) {
      if (!node.endpoint.equals(endpoint) || unknown.remove(node.ip)) {
        nodes.add(node);
      } else {
        successor = node == choice.nodes.get(choice.index) ? nodes.size() : successor;
        node.retire();
      }
    }
    int present = nodes.indexOf(choice.nodes.get(choice.index));
    Collections.shuffle(unknown);
    nodes.addAll(present < 0 ? successor : present + 1,
        unknown.stream().map(ip -> new Node(endpoint, ip)).toList());
    choice = present < 0
        ? new Choice(List.copyOf(nodes), successor % nodes.size(), choice.turn + 1)
        : new Choice(List.copyOf(nodes), present, choice.turn);
  }
}

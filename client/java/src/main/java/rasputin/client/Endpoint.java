// The address of a node, as a user types it.

package rasputin.client;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Collections;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A host and a port. An IPv6 address keeps its brackets. */
record Endpoint(String host, int port) {
  private static final int DEFAULT_PORT = 8880;
  private static final Pattern FORM =
      Pattern.compile("([\\w.-]+|\\[[\\w:.%-]*:[\\w:.%-]*])(?::(\\d{1,5}))?");

  static Endpoint parse(String typed) {
    Matcher parts = FORM.matcher(typed.strip());
    if (parts.matches()) {
      int port = parts.group(2) == null ? DEFAULT_PORT : Integer.parseInt(parts.group(2));
      if (port > 0 && port <= 0xffff) {
        return new Endpoint(parts.group(1), port);
      }
    }
    throw Limits.invalid(
        "the endpoint '" + typed + "' must be one host or host:port, with IPv6 in brackets");
  }

  /** Tells whether the host is no IP address. */
  boolean hasName() {
    return !host.startsWith("[") && !host.matches("[\\d.]+");
  }

  /** This also holds for two names of one IP address, so it may wait for their lookups. */
  boolean isSameAddress(Endpoint other) {
    try {
      return equals(other) || port == other.port && !Collections.disjoint(
          List.of(InetAddress.getAllByName(host)), List.of(InetAddress.getAllByName(other.host)));
    } catch (UnknownHostException | SecurityException e) {
      return false;
    }
  }

  @Override
  public String toString() {
    return host + ":" + port;
  }
}

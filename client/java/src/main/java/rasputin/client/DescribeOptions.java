// The options of describing a stream.

package rasputin.client;

import rasputin.client.internal.LogProto;

/** Immutable options of describing a stream. Each method returns a changed copy. */
public final class DescribeOptions {
  final LogProto.DescribeRequest request;

  private DescribeOptions(LogProto.DescribeRequest.Builder request) {
    this.request = request.build();
  }

  /** Returns the options for the newest state of all groups. */
  public static DescribeOptions defaults() {
    return new DescribeOptions(LogProto.DescribeRequest.newBuilder());
  }

  /** Leaves all other groups out. */
  public DescribeOptions group(String name) {
    return new DescribeOptions(request.toBuilder().setGroup(name));
  }

  /** Shows the state at a version, which a snapshot must hold. */
  public DescribeOptions at(long version) {
    return new DescribeOptions(request.toBuilder().setAt(Limits.positive("the version", version)));
  }
}

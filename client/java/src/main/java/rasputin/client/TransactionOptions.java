// The options of a transaction.

package rasputin.client;

import java.util.List;
import java.util.stream.Stream;

/** Immutable options of a transaction. Each method returns a changed copy. */
public final class TransactionOptions {
  private static final TransactionOptions DEFAULTS = new TransactionOptions(null, "");

  /** This is null unless the transaction is read-only. */
  final List<String> readCollections;
  /** This is empty if there is none. */
  final String idempotencyKey;

  private TransactionOptions(List<String> readCollections, String idempotencyKey) {
    if (readCollections != null && !idempotencyKey.isEmpty()) {
      throw Limits.invalid("a read-only transaction writes nothing; leave its idempotency key out");
    }
    this.readCollections = readCollections;
    this.idempotencyKey = idempotencyKey;
  }

  /** Returns the options of a transaction that may read and write in any collection. */
  public static TransactionOptions defaults() {
    return DEFAULTS;
  }

  /**
   * Reads one snapshot of these collections, or of the one that runs the transaction if none is
   * named. The function then runs exactly once, and may read without limit. A write or a required
   * condition gives {@link RasputinException.FailedPrecondition}, and a read in another collection
   * {@link RasputinException.InvalidArgument}.
   */
  public TransactionOptions readOnly(String... collections) {
    return new TransactionOptions(
        Stream.of(collections).map(Caller::canonical).toList(), idempotencyKey);
  }

  /**
   * Names the transaction; see {@link Commit#idempotencyKey}. If one of this name has committed,
   * nothing is done again, and the error has the code {@link Code#ALREADY_EXISTS}.
   */
  public TransactionOptions idempotencyKey(String key) {
    return new TransactionOptions(readCollections, Limits.idempotencyKey(key));
  }
}

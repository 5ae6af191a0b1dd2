// Adds to one key [L-20].

package rasputin.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.RequestProto;

/**
 * Adds to a key atomically, and gives the sum. The value is a decimal 64-bit integer as text, and
 * an absent key counts as 0. Any other value, or an overflow, gives {@link
 * RasputinException.FailedPrecondition}. Batches and pipelines refuse it.
 */
public final class AddOperation extends Operation<Long> {
  private static final Pattern DECIMAL = Pattern.compile("-?[0-9]+");

  final KvProto.AddOperation request;

  /** This is the idempotency key, or empty. */
  private final String idempotencyKey;

  AddOperation(String collection, KvProto.AddOperation request) {
    this(collection, request, "");
  }

  private AddOperation(String collection, KvProto.AddOperation request, String idempotencyKey) {
    super(collection);
    this.request = request;
    this.idempotencyKey = idempotencyKey;
  }

  /** Lets the key expire after a time if this add creates it. Otherwise its expiry stays. */
  public AddOperation expiresAfter(Duration time) {
    return new AddOperation(
        collection, request.toBuilder().setExpiresAfterMs(Limits.expiry(time)).build(),
        idempotencyKey);
  }

  /** Makes a repeat safe if this is executed by itself; see {@link Commit#idempotencyKey}. */
  public AddOperation idempotencyKey(String key) {
    return new AddOperation(collection, request, Limits.idempotencyKey(key));
  }

  @Override
  public AddOperation in(String name) {
    return new AddOperation(Caller.canonical(name), request, idempotencyKey);
  }

  static RasputinException misplaced() {
    return Limits.invalid("batches and pipelines take no add; execute it alone or in a commit");
  }

  /** Returns one write with the effect of an earlier one of the same key and this add. */
  Operation<?> after(Operation<?> earlier) {
    if (earlier instanceof AddOperation add) {
      return new AddOperation(
          collection, add.request.toBuilder().setAmount(plus(add.request.getAmount())).build());
    }
    if (earlier instanceof SetOperation set) {
      Bytes sum = addedTo(Optional.of(new Bytes(set.request.getValue())));
      return new SetOperation(collection, set.request.toBuilder().setValue(sum.raw).build());
    }
    return new SetOperation(collection, KvProto.SetRequest.newBuilder()
        .setKey(request.getKey())
        .setValue(addedTo(Optional.empty()).raw)
        .setExpiresAfterMs(request.getExpiresAfterMs())
        .build());
  }

  /** Returns what this add makes of a value. */
  Bytes addedTo(Optional<Bytes> value) {
    String text = value.map(Bytes::utf8).orElse("0");
    try {
      if (DECIMAL.matcher(text).matches()) {
        return Bytes.of(Long.toString(plus(Long.parseLong(text))));
      }
    } catch (NumberFormatException e) {
      throw overflow();
    }
    throw unfit("an add needs a decimal 64-bit integer; set the key to one, or delete it");
  }

  @Override
  ByteString key() {
    return request.getKey();
  }

  /** Commits go to the endpoints. */
  @Override
  ByteString leadersKey() {
    return null;
  }

  @Override
  boolean hasIdempotencyKey() {
    return !idempotencyKey.isEmpty();
  }

  @Override
  int check() {
    return Limits.key(request.getKey()).size();
  }

  @Override
  Work<Long> start(Caller caller) {
    AddOperation part = new AddOperation(collection, request);
    return new Commit(List.of(), List.of(part), List.of(), List.of(), List.of(), idempotencyKey)
        .start(caller).map(done -> done.results().get(part));
  }

  @Override
  void addTo(KvProto.PipelineOperation.Builder slot, String fallback, RequestProto.RequestId id) {
    throw misplaced();
  }

  @Override
  KvProto.BatchOperation inBatch() {
    throw misplaced();
  }

  @Override
  Long resultOf(KvProto.BatchResult result) {
    return result.getAdd().getSum();
  }

  @Override
  Long resultOf(KvProto.PipelineResult result) {
    throw misplaced();
  }

  private long plus(long number) {
    try {
      return Math.addExact(number, request.getAmount());
    } catch (ArithmeticException e) {
      throw overflow();
    }
  }

  private static RasputinException overflow() {
    return unfit("the sum of an add does not fit into 64 bits; add less, or reset the key");
  }

  private static RasputinException unfit(String message) {
    return Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION, message).toException();
  }
}

// The checks of arguments that happen before anything is sent [L-7].

package rasputin.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;

/** Each check returns its argument, or throws {@link RasputinException.InvalidArgument}. */
final class Limits {
  static final int KEY_BYTES = 8 << 10;
  static final int VALUE_BYTES = 4 << 20;
  static final int REQUEST_BYTES = 16 << 20;
  static final int BATCH_OPERATIONS = 1024;

  /** Longer times are cut to this one, so that sums of nanoseconds cannot overflow. */
  static final Duration FOREVER = Duration.ofDays(36_500);

  private Limits() {}

  static RasputinException invalid(String message) {
    return Failure.of(Code.INVALID_ARGUMENT, Reason.INVALID_ARGUMENT, message).toException();
  }

  static ByteString key(ByteString key) {
    if (key.isEmpty()) {
      throw invalid("the key has 0 bytes, but it must have 1 to " + KEY_BYTES);
    }
    return bound(key);
  }

  static ByteString bound(ByteString key) {
    size("key", key.size(), KEY_BYTES);
    return key;
  }

  static ByteString value(ByteString value) {
    size("value", value.size(), VALUE_BYTES);
    return value;
  }

  static <Q extends MessageLite> Q request(Q request) {
    size("request", request.getSerializedSize(), REQUEST_BYTES);
    return request;
  }

  static int batch(int operations) {
    if (operations > BATCH_OPERATIONS) {
      throw invalid(
          "the batch has " + operations + " operations, but the limit is " + BATCH_OPERATIONS);
    }
    return operations;
  }

  static long notNegative(String what, long number) {
    if (number < 0) {
      throw invalid(what + " must not be negative");
    }
    return number;
  }

  /** Refuses 0 too, which the API would take for "not set" [L-9]. */
  static long positive(String what, long number) {
    if (number <= 0) {
      throw invalid(what + " must be above 0");
    }
    return number;
  }

  /** The id of a lease uses all 64 bits, so it may look negative. */
  static long lease(long id) {
    if (id == 0) {
      throw invalid("0 is not the id of a lease");
    }
    return id;
  }

  /** Refuses an empty text, which the API would take for "not set" [L-33]. */
  static String idempotencyKey(String key) {
    if (key.isEmpty()) {
      throw invalid("the idempotency key is empty; give it a text, or leave the option out");
    }
    return key;
  }

  /** Refuses an empty position, which the API would take for "not set" [L-44]. */
  static String position(String position) {
    if (position.isEmpty()) {
      throw invalid("the position is empty; pass one that you have saved, or choose another start");
    }
    return position;
  }

  static String subscriber(String name) {
    if (name.isEmpty()) {
      throw invalid("the name of the subscriber is empty; give it 1 to 64 characters");
    }
    return name;
  }

  static void expiryAndLease(boolean keepsExpiry, long lease) {
    if (keepsExpiry && lease != 0) {
      throw invalid("keepExpiry also keeps the key's lease; leave it or the lease out");
    }
  }

  static int partition(int partition) {
    return (int) notNegative("the partition", partition);
  }

  /** Rounds up, so that a short time never becomes the 0 that means "never". */
  static long millis(String what, Duration time) {
    notNegative(what, time.getSeconds());
    try {
      return time.plusNanos(999_999).toMillis();
    } catch (ArithmeticException e) {
      throw invalid(what + " is too long");
    }
  }

  static long expiry(Duration time) {
    return positive("the expiry", millis("the expiry", time));
  }

  /** Rounds down like the nodes' clocks, so that "from now on" misses nothing. */
  static long epochMillis(Instant time) {
    return epochMillisRoundedUp(time.truncatedTo(ChronoUnit.MILLIS));
  }

  static long epochMillisRoundedUp(Instant time) {
    return millis("the time since 1970", Duration.ofSeconds(time.getEpochSecond(), time.getNano()));
  }

  static long nanos(String what, Duration time) {
    notNegative(what, time.getSeconds());
    return (time.compareTo(FOREVER) > 0 ? FOREVER : time).toNanos();
  }

  static long timeout(Duration time) {
    return positive("a timeout", nanos("a timeout", time));
  }

  static void size(String what, int bytes, int limit) {
    if (bytes > limit) {
      throw invalid("the " + what + " has " + bytes + " bytes, but the limit is " + limit);
    }
  }
}

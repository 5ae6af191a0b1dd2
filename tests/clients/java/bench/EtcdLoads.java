// The loads of the benchmark for etcd.

package bench;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import java.util.Arrays;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Makes single calls with futures, or transactions where Rasputin has a pipeline. */
final class EtcdLoads {
  private static final int TRANSACTIONS = 10;
  private static final int OPERATIONS = 100;

  private EtcdLoads() {}

  static Bench.Load of(String[] endpoints, boolean pipeline, boolean write) {
    String[] urls = Arrays.stream(endpoints).map(one -> "http://" + one).toArray(String[]::new);
    KV kv = Client.builder().endpoints(urls).build().getKVClient();
    Supplier<ByteSequence> keys = Bench.randomKeys(ByteSequence::from);
    ByteSequence value = ByteSequence.from(new byte[Bench.VALUE_BYTES]);
    Matcher jar = Pattern.compile("jetcd-core-([\\d.]+)\\.jar")
        .matcher(System.getProperty("java.class.path"));
    String name = "jetcd-core " + (jar.find() ? jar.group(1) : "");
    if (!pipeline) {
      return new Bench.Load(name, Bench.SINGLE_CALLS, 1,
          () -> write ? kv.put(keys.get(), value) : kv.get(keys.get()));
    }
    // etcd refuses a transaction that writes a key twice.
    return new Bench.Load(name, TRANSACTIONS, OPERATIONS, () -> kv.txn()
        .Then(Stream.generate(keys).distinct().limit(OPERATIONS)
            .map(key ->
                write ? Op.put(key, value, PutOption.DEFAULT) : Op.get(key, GetOption.DEFAULT))
            .toArray(Op[]::new))
        .commit());
  }
}

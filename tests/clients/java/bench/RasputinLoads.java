// The loads of the benchmark for Rasputin.

package bench;

import java.util.function.Supplier;
import rasputin.client.AsyncOperations;
import rasputin.client.Bytes;
import rasputin.client.RasputinClient;

/** Makes single calls with futures, or uses one pipeline. */
final class RasputinLoads {
  private static final int PIPELINED = 1024;

  private RasputinLoads() {}

  static Bench.Load of(String[] endpoints, boolean pipeline, boolean write) {
    RasputinClient client = RasputinClient.connect(endpoints);
    AsyncOperations calls = pipeline ? client.pipeline() : client.async();
    Supplier<Bytes> keys = Bench.randomKeys(Bytes::of);
    Bytes value = Bytes.of(new byte[Bench.VALUE_BYTES]);
    String version = RasputinClient.class.getPackage().getImplementationVersion();
    return new Bench.Load("rasputin-client " + version, pipeline ? PIPELINED : Bench.SINGLE_CALLS,
        1, () -> write ? calls.set(keys.get(), value) : calls.get(keys.get()));
  }
}

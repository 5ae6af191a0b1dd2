// Checks the values and the shape of the public interface.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.reflect.Executable;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class InterfaceTest {
  @Test
  void onlyInterceptorsShowATypeOfTheRuntimes() throws IOException, ClassNotFoundException {
    Deque<Class<?>> types = new ArrayDeque<>();
    try (Stream<Path> files = Files.list(Path.of("src/main/java/rasputin/client"))) {
      for (Path file : files.filter(one -> !one.endsWith("package-info.java")).toList()) {
        String name = file.getFileName().toString().replace(".java", "");
        types.add(Class.forName("rasputin.client." + name));
      }
    }
    while (!types.isEmpty()) {
      Class<?> type = types.remove();
      if (Modifier.isPublic(type.getModifiers())) {
        types.addAll(List.of(type.getDeclaredClasses()));
        Stream.<Executable>concat(Stream.of(type.getMethods()), Stream.of(type.getConstructors()))
            .map(Executable::toGenericString)
            .filter(text -> !text.endsWith(".intercept(io.grpc.ClientInterceptor)"))
            .forEach(text -> assertFalse(text.matches(".*(com\\.google|grpc|internal).*"), text));
      }
    }
  }

  @Test
  void theNamesOfAProgramsOwnStubsAreFree() {
    for (String name : List.of("rasputin.kv.v1.Kv", "rasputin.v1.Error", "com.google.rpc.Status")) {
      assertThrows(ClassNotFoundException.class, () -> Class.forName(name));
    }
  }

  @Test
  void bytesAreCopiedAndOrderedWithoutSign() {
    byte[] array = {(byte) 0x80};
    Bytes bytes = Bytes.of(array);
    array[0] = 0;
    bytes.toByteArray()[0] = 0;
    assertTrue(bytes.compareTo(Bytes.of("z")) > 0);
  }

  @Test
  void aShortExpiryNeverMeansNever() {
    SetOperation set = Operation.set("k", "v");
    assertEquals(1, set.expiresAfter(Duration.ofNanos(1)).request.getExpiresAfterMs());
    for (Duration time : List.of(Duration.ZERO, Duration.ofNanos(-1), Duration.ofDays(1L << 45))) {
      assertThrows(RasputinException.InvalidArgument.class, () -> set.expiresAfter(time));
    }
  }

  @Test
  void aBatchDropsNoOptionSilently() {
    for (Operation<?> one : List.of(Operation.get("k").at(1), Operation.get("k").in("other"))) {
      assertThrows(
          RasputinException.InvalidArgument.class, () -> BatchCall.request("", List.of(one)));
    }
  }

  @Test
  void anAddIsRefusedInBatchesAndPipelines() throws IOException {
    try (FakeNode node = new FakeNode();
        RasputinClient client = RasputinClient.connect(node.address());
        Pipeline pipeline = client.pipeline()) {
      AddOperation add = Operation.add("k", 1);
      assertThrows(RasputinException.InvalidArgument.class, () -> client.batch(List.of(add)));
      assertTrue(pipeline.execute(add).isCompletedExceptionally());
    }
  }

  @Test
  void aHostThatGrpcCannotUseIsRefusedAtOnce() {
    var error = assertThrows(
        RasputinException.InvalidArgument.class, () -> RasputinClient.connect("-:8880"));
    assertTrue(error.getMessage().contains("-:8880"), error.getMessage());
  }
}

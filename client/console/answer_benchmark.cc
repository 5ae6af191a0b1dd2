// Measures what the JSON of a heat map costs, beside protobuf's own printer.

#include <string>

#include "benchmark/benchmark.h"
#include "client/console/answer.h"
#include "client/console/testing/full_message.h"
#include "google/protobuf/util/json_util.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client {
namespace {

// The arguments are the numbers of rows and columns.
std::string EncodedMap(const benchmark::State& state) {
  admin::v1::GetHeatMapResponse map;
  for (int i = 0; i < 500; ++i) FillEveryField(map.add_events());
  for (int row = 0; row < state.range(0); ++row)
    map.add_rows()->set_start_key(std::string(64, 'k'));
  for (int column = 0; column < state.range(1); ++column) {
    map.add_columns()->set_start_ms(1700000000000 + column);
    for (auto& row : *map.mutable_rows()) row.add_per_second(column * 37);
  }
  return map.SerializeAsString();
}

void OwnPrinter(benchmark::State& state) {
  const absl::StatusOr<std::string> encoded = EncodedMap(state);
  for (auto _ : state) {
    benchmark::DoNotOptimize(
        RenderConsoleAnswer(ConsoleTopic::kHeat, encoded, ConsoleKeys::kHidden));
  }
}
BENCHMARK(OwnPrinter)->Args({32, 120})->Args({128, 360})->Unit(benchmark::kMillisecond);

void ProtobufPrinter(benchmark::State& state) {
  const std::string encoded = EncodedMap(state);
  google::protobuf::util::JsonPrintOptions options;
  options.always_print_primitive_fields = true;
  options.preserve_proto_field_names = true;
  for (auto _ : state) {
    admin::v1::GetHeatMapResponse map;
    map.ParseFromString(encoded);
    std::string json;
    benchmark::DoNotOptimize(google::protobuf::util::MessageToJsonString(map, &json, options));
  }
}
BENCHMARK(ProtobufPrinter)->Args({32, 120})->Args({128, 360})->Unit(benchmark::kMillisecond);

}  // namespace
}  // namespace rasputin::client

BENCHMARK_MAIN();

// The reader of OTLP exports, with damaged messages.

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "otlp/otlp.pb.h"
#include "server/front/calls/timeseries/otlp_reader.h"
#include "tests/system/fuzz/inputs.h"
#include "tests/system/fuzz/trial.h"

namespace rasputin::fuzz {
namespace {

namespace otlp = opentelemetry::proto::collector::metrics::v1;

// Most points would be left out for their resource or their name, before their values are read.
void MakeLikely(Random* random, otlp::ExportMetricsServiceRequest* request) {
  for (auto& resource : *request->mutable_resource_metrics()) {
    const bool plain = (*random)() % 4 != 0;
    if (plain) resource.clear_resource();
    for (auto& scope : *resource.mutable_scope_metrics()) {
      for (auto& metric : *scope.mutable_metrics()) {
        if (plain) metric.set_name("requests");
        // Our copy of the schema has bytes where OTLP has a message. This one has an empty point.
        if (metric.has_summary()) metric.set_summary(std::string("\x0a\x00", 2));
      }
    }
  }
}

TEST(FuzzOtlp, AnExportIsRefusedOrReadToItsEndAndItsAnswerCountsWhatWasLeftOut) {
  otlp::ExportMetricsServiceRequest request;
  size_t kept = 0;
  TryInputs({request.GetTypeName(), 1, 3'000}, [&](Random* random, uint64_t, bool* accepted) {
    Fill(random, &request);
    MakeLikely(random, &request);
    std::string bytes = request.SerializeAsString();
    const bool damaged = (*random)() % 3 != 0;
    if (damaged) bytes = Mutated(random, std::move(bytes));
    server::OtlpReader reader;
    const absl::Status opened = reader.Open(Fragmented(random, bytes));
    *accepted = opened.ok();
    if (!opened.ok()) {
      ASSERT_TRUE(damaged && absl::IsInvalidArgument(opened)) << opened;
      return;
    }
    for (size_t portions = 0; !reader.AtEnd(); reader.Next())
      ASSERT_LT(portions++, reader.points());
    ASSERT_LE(reader.rejected(), reader.points());
    kept += reader.points() - reader.rejected();
    otlp::ExportMetricsServiceResponse response;
    ASSERT_TRUE(response.ParseFromString(std::string(reader.Response())));
    ASSERT_EQ(response.partial_success().rejected_data_points(),
              static_cast<int64_t>(reader.rejected()));
  });
  EXPECT_GT(kept, 0u);
}

}  // namespace
}  // namespace rasputin::fuzz

// The reader of OTLP exports, with damaged messages.

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "kv/timeseries/running_total.h"
#include "otlp/otlp.pb.h"
#include "server/front/services/timeseries/otlp_reader.h"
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
      }
    }
  }
}

// Returns whether a range can take the cell. A cumulative one follows the last such cell.
bool CanBeCounted(const storage::v1::RecordedCell& cell, storage::v1::RunningTotal* before) {
  if (cell.stream() == 0) return api::Histogram::Inspect(cell.histogram()).has_value();
  if (cell.has_share_start_ms() && cell.total().empty()) return true;
  storage::v1::RunningTotal total;
  if (!kv::DecodeTotal(cell.total(), &total)) return false;
  api::Histogram growth;
  kv::AddGrowth(total, kv::IsPossible(*before) ? before : nullptr, 1, &growth);
  *before = total;
  return growth.empty() || api::Histogram::Inspect(growth.Encode()).has_value();
}

TEST(FuzzOtlp, AnExportIsRefusedOrReadToItsEndAndItsAnswerCountsWhatWasLeftOut) {
  otlp::ExportMetricsServiceRequest request;
  size_t kept = 0;
  storage::v1::RunningTotal before;
  TryInputs({std::string(request.GetTypeName()), 1, 3'000},
            [&](Random* random, uint64_t, bool* accepted) {
              Fill(random, &request);
              MakeLikely(random, &request);
              std::string bytes = request.SerializeAsString();
              const bool damaged = (*random)() % 3 != 0;
              if (damaged) bytes = Mutated(random, std::move(bytes));
              server::OtlpReader reader;
              const absl::Status opened = reader.Open(Fragmented(random, bytes), {});
              *accepted = opened.ok();
              if (!opened.ok()) {
                ASSERT_TRUE(damaged && absl::IsInvalidArgument(opened)) << opened;
                return;
              }
              server::IngestResult result;
              for (size_t portions = 0; !reader.AtEnd();) {
                ASSERT_LT(portions++, bytes.size());
                const server::CellPortion portion = reader.Next();
                ASSERT_LE(portion.cells.size(), api::kRecordCellsMax);
                for (const storage::v1::RecordedCell& cell : portion.cells)
                  ASSERT_TRUE(CanBeCounted(cell, &before));
                result.recorded += portion.cells.size() - portion.implied;
                result.refused += portion.refused.size();
              }
              kept += result.recorded;
              const server::CallResult answer = reader.Answer(result);
              if (answer.code != absl::StatusCode::kOk) {
                ASSERT_EQ(result.recorded, 0u);
                return;
              }
              otlp::ExportMetricsServiceResponse response;
              ASSERT_TRUE(response.ParseFromString(std::string(answer.body)));
              ASSERT_EQ(response.partial_success().rejected_data_points(),
                        static_cast<int64_t>(result.refused));
            });
  EXPECT_GT(kept, 0u);
}

}  // namespace
}  // namespace rasputin::fuzz

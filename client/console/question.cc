// Implements question.h.

#include "client/console/question.h"

#include <cstdint>
#include <limits>
#include <map>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client {
namespace {

class QueryParameters {
 public:
  explicit QueryParameters(absl::string_view query) {
    for (const absl::string_view part : absl::StrSplit(query, '&')) {
      const std::pair<absl::string_view, absl::string_view> pair =
          absl::StrSplit(part, absl::MaxSplits('=', 1));
      values_.insert(pair);
    }
  }

  absl::string_view Text(absl::string_view name) const {
    const auto found = values_.find(name);
    return found == values_.end() ? "" : found->second;
  }

  // Returns 0 for a parameter that is missing. A wrong one is recorded in `status`.
  template <typename Integer>
  Integer Number(absl::string_view name) {
    Integer number = 0;
    if (Text(name).empty() || absl::SimpleAtoi(Text(name), &number)) return number;
    status_.Update(absl::InvalidArgumentError(absl::StrCat(
        "Give ", name, " as a whole number from 0 to ", std::numeric_limits<Integer>::max(), ".")));
    return 0;
  }

  const absl::Status& status() const { return status_; }

 private:
  std::map<absl::string_view, absl::string_view> values_;
  absl::Status status_;
};

absl::StatusOr<ConsoleQuestion> HeatQuestion(QueryParameters parameters) {
  admin::v1::GetHeatMapRequest request;
  request.set_span_seconds(parameters.Number<uint32_t>("span_seconds"));
  request.set_columns(parameters.Number<uint32_t>("columns"));
  request.set_rows(parameters.Number<uint32_t>("rows"));
  request.set_collection_id(parameters.Number<uint64_t>("collection_id"));
  if (!parameters.status().ok()) return parameters.status();
  const std::string name(parameters.Text("measure"));
  admin::v1::HeatMeasure measure = admin::v1::HEAT_MEASURE_UNSPECIFIED;
  if (!name.empty() && !admin::v1::HeatMeasure_Parse(name, &measure)) {
    return absl::InvalidArgumentError(
        "Give measure as a name of the enum HeatMeasure, such as HEAT_MEASURE_READS.");
  }
  request.set_measure(measure);
  return ConsoleQuestion{ConsoleTopic::kHeat, request.SerializeAsString()};
}

absl::StatusOr<ConsoleQuestion> RangeQuestion(QueryParameters parameters) {
  admin::v1::DescribeRangeRequest request;
  request.set_range_id(parameters.Number<uint64_t>("range_id"));
  if (request.range_id() == 0) {
    return absl::InvalidArgumentError("Give the id of a range, as in console/range?range_id=2.");
  }
  return ConsoleQuestion{ConsoleTopic::kRange, request.SerializeAsString()};
}

}  // namespace

absl::StatusOr<ConsoleQuestion> ParseConsoleQuestion(absl::string_view name,
                                                     absl::string_view query) {
  if (name == "problems") return ConsoleQuestion{ConsoleTopic::kProblems, ""};
  if (name == "overview") return ConsoleQuestion{ConsoleTopic::kOverview, ""};
  if (name == "collections") return ConsoleQuestion{ConsoleTopic::kCollections, ""};
  if (name == "heat") return HeatQuestion(QueryParameters(query));
  if (name == "range") return RangeQuestion(QueryParameters(query));
  return absl::NotFoundError(
      "There is no such path. Ask for problems, overview, heat, collections or range.");
}

const char* RpcPathOf(ConsoleTopic topic) {
  switch (topic) {
    case ConsoleTopic::kProblems:
      return "/rasputin.admin.v1.ClusterService/ListProblems";
    case ConsoleTopic::kOverview:
      return "/rasputin.admin.v1.ClusterService/GetOverview";
    case ConsoleTopic::kHeat:
      return "/rasputin.admin.v1.ClusterService/GetHeatMap";
    case ConsoleTopic::kCollections:
      return "/rasputin.admin.v1.CollectionService/ListCollections";
    case ConsoleTopic::kRange:
      return "/rasputin.admin.v1.ClusterService/DescribeRange";
  }
  return "";
}

}  // namespace rasputin::client

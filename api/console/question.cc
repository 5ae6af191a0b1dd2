// Implements question.h.

#include "api/console/question.h"

#include <cstdint>

#include "api/console/query_parameters.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::api {
namespace {

// The page shows one range less, and begins its next page with the last.
constexpr uint32_t kConsoleRangesListed = 51;
constexpr uint32_t kConsoleLoadsListed = 20;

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

// It takes no key, because a caller who may not see the bounds could find them by bisection.
absl::StatusOr<ConsoleQuestion> RangesQuestion(QueryParameters parameters) {
  admin::v1::ListRangesRequest request;
  // RangeDescriptor.start_key begins with the id of the collection.
  const auto collection_id = parameters.Number<uint64_t>("collection_id");
  for (int shift = 56; shift >= 0; shift -= 8) {
    request.mutable_from_key()->push_back(static_cast<char>(collection_id >> shift));
  }
  request.set_from_range_id(parameters.Number<uint64_t>("from_range_id"));
  request.set_limit(kConsoleRangesListed);
  if (!parameters.status().ok()) return parameters.status();
  return ConsoleQuestion{ConsoleTopic::kRanges, request.SerializeAsString()};
}

ConsoleQuestion LoadsQuestion() {
  admin::v1::ListLoadsRequest request;
  request.set_limit(kConsoleLoadsListed);
  return {ConsoleTopic::kLoads, request.SerializeAsString()};
}

absl::StatusOr<ConsoleQuestion> CollectionsQuestion(QueryParameters parameters) {
  admin::v1::ListCollectionsRequest request;
  request.set_after_id(parameters.Number<uint64_t>("after_id"));
  if (!parameters.status().ok()) return parameters.status();
  return ConsoleQuestion{ConsoleTopic::kCollections, request.SerializeAsString()};
}

}  // namespace

absl::StatusOr<ConsoleQuestion> ParseConsoleQuestion(absl::string_view name,
                                                     absl::string_view query) {
  if (name == "problems") return ConsoleQuestion{ConsoleTopic::kProblems, ""};
  if (name == "overview") return ConsoleQuestion{ConsoleTopic::kOverview, ""};
  if (name == "collections") return CollectionsQuestion(QueryParameters(query));
  if (name == "heat") return HeatQuestion(QueryParameters(query));
  if (name == "range") return RangeQuestion(QueryParameters(query));
  if (name == "ranges") return RangesQuestion(QueryParameters(query));
  if (name == "loads") return LoadsQuestion();
  return absl::NotFoundError(
      "There is no such path. Ask for problems, overview, heat, collections, range, ranges, loads "
      "or data.");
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
    case ConsoleTopic::kRanges:
      return "/rasputin.admin.v1.DirectoryService/ListRanges";
    case ConsoleTopic::kLoads:
      return "/rasputin.admin.v1.ClusterService/ListLoads";
  }
  return "";
}

}  // namespace rasputin::api

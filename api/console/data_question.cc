// Implements data_question.h.

#include "api/console/data_question.h"

#include <algorithm>
#include <iterator>

#include "api/console/query_parameters.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::api {
namespace {

// They are in the order of DataView.
constexpr absl::string_view kDataViewNames[] = {"keys",       "keyspace", "streams",
                                                "partitions", "records",  "objects",
                                                "object",     "metrics",  "cells"};
constexpr size_t kLongestKeyBytes = 8 << 10;

// Returns the least key above all that begin with `prefix`, or an empty one if there is none.
std::string KeyBeyond(std::string prefix) {
  prefix.erase(prefix.find_last_not_of('\xff') + 1);
  if (!prefix.empty()) ++prefix.back();
  return prefix;
}

template <typename Request>
DataCall Encode(const char* rpc_path, const DataQuestion& question, Request request) {
  request.set_collection(question.collection);
  return {rpc_path, request.SerializeAsString()};
}

DataCall ScanCall(const DataQuestion& question) {
  kv::v1::ScanRequest request;
  request.set_start(std::max(question.name, question.start));
  request.set_end(question.single ? LeastKeyAbove(question.name) : KeyBeyond(question.name));
  request.set_limit(kDataRowsMax + 1);
  request.set_each_page(true);  // Looking at a page must not make the cluster keep old values.
  return Encode(kDataScanPath, question, request);
}

DataCall RecordsCall(const DataQuestion& question) {
  log::v1::ReadRequest request;
  request.set_stream(question.name);
  request.set_partition(question.partition);
  if (question.at_end) {
    request.set_from_end(true);
  } else if (question.time_ms != 0) {
    request.set_from_time_ms(question.time_ms);
  } else {
    request.set_from_offset(question.offset);
  }
  request.set_skip_trimmed(!question.single);
  request.set_limit(question.single ? 1 : kDataRowsMax + 1);
  return Encode(kDataRecordsPath, question, request);
}

}  // namespace

absl::StatusOr<DataQuestion> ParseDataQuestion(absl::string_view query) {
  QueryParameters parameters(query);
  const auto* const view =
      std::find(std::begin(kDataViewNames), std::end(kDataViewNames), parameters.Text("view"));
  if (view == std::end(kDataViewNames)) {
    return absl::InvalidArgumentError("Give a view, as in console/data?view=keys.");
  }
  DataQuestion question;
  question.view = static_cast<DataView>(view - std::begin(kDataViewNames));
  question.collection = parameters.Bytes("collection");
  question.name = parameters.Bytes("name");
  question.start = parameters.Bytes("start");
  question.offset = parameters.Number<uint64_t>("offset");
  question.time_ms = parameters.Number<uint64_t>("time_ms");
  question.at_end = parameters.Number<uint32_t>("at_end") != 0;
  question.partition = parameters.Number<uint32_t>("partition");
  question.single = parameters.Number<uint32_t>("single") != 0;
  if (!parameters.status().ok()) return parameters.status();
  return question;
}

DataCall CallFor(const DataQuestion& question) {
  switch (question.view) {
    case DataView::kKeys:
      return ScanCall(question);
    case DataView::kKeyspace: {
      keyspace::v1::DumpRequest request;
      request.set_resume_key(std::max(question.name, question.start));
      return Encode(kDataDumpPath, question, request);
    }
    case DataView::kStreams: {
      log::v1::ListRequest request;
      request.set_prefix(question.name);
      request.set_after(question.start);
      request.set_limit(kDataRowsMax);
      return Encode(kDataStreamsPath, question, request);
    }
    case DataView::kPartitions: {
      log::v1::DescribeRequest request;
      request.set_stream(question.name);
      request.set_page_token(question.start);
      return Encode(kDataPartitionsPath, question, request);
    }
    case DataView::kRecords:
      return RecordsCall(question);
    case DataView::kObjects: {
      object::v1::ListRequest request;
      request.set_prefix(question.name);
      request.set_start(question.start);
      request.set_limit(kDataRowsMax);
      return Encode(kDataObjectsPath, question, request);
    }
    case DataView::kObject: {
      object::v1::GetRequest request;
      request.set_name(question.name);
      request.set_length(kDataValueBytesMax);
      return Encode(kDataObjectPath, question, request);
    }
    case DataView::kMetrics: {
      timeseries::v1::ListMetricsRequest request;
      request.set_prefix(question.name);
      return Encode(kDataMetricsPath, question, request);
    }
    case DataView::kCells:
      break;
  }
  timeseries::v1::ScanRequest request;
  request.set_prefix(question.name);
  request.set_page_token(question.start);
  return Encode(kDataCellsPath, question, request);
}

std::string LeastKeyAbove(const std::string& key) {
  return key.size() < kLongestKeyBytes ? key + '\0' : KeyBeyond(key);
}

}  // namespace rasputin::api

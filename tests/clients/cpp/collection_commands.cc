// The driver's commands for collections, logs, objects and time series.

#include <fcntl.h>
#include <glog/logging.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/strip.h"
#include "client/timeseries_recorder.h"
#include "tests/clients/cpp/commands.h"
#include "tests/clients/cpp/messages.h"

namespace rasputin::tests {
namespace {

using Items = OpenIterator::Items;
using Result = absl::StatusOr<Json>;

constexpr char kSourceError[] = "the driver's source has failed";

Result CreateCollection(const Invocation& call) {
  type::v1::CollectionType kind = type::v1::COLLECTION_TYPE_UNSPECIFIED;
  CHECK(CollectionType_Parse(
      "COLLECTION_TYPE_" + absl::AsciiStrToUpper(call.command.value("type", "kv")), &kind));
  admin::v1::CreateCollectionRequest request;
  request.set_name(call.command.value("collection", ""));
  request.set_type(kind);
  Fill(call.command, request.mutable_options());
  if (Has(call.command, "options")) Fill(call.command["options"], request.mutable_options());
  return NoResult(call.clients->admin.CreateCollection(request).status());
}

Json CollectionJson(const type::v1::Collection& collection) {
  const std::string& kind = CollectionType_Name(collection.type());
  return {{"collection", collection.name()},
          {"type", absl::AsciiStrToLower(absl::StripPrefix(kind, "COLLECTION_TYPE_"))},
          {"options",
           Pick(collection.options(), {"replication_factor", "history_retention_ms", "quota_bytes",
                                       "retention_ms", "retention_bytes", "partitions"})}};
}

Result GetCollection(const Invocation& call) {
  const auto found = call.clients->admin.GetCollection(call.command.value("collection", ""));
  if (!found.ok()) return found.status();
  return CollectionJson(found->collection());
}

Result ListCollections(const Invocation& call) {
  const auto found = call.clients->admin.ListCollections();
  if (!found.ok()) return found.status();
  Json list = Json::array();
  for (const auto& collection : found->collections()) list.push_back(CollectionJson(collection));
  return list;
}

Result UpdateCollection(const Invocation& call) {
  admin::v1::UpdateCollectionRequest request;
  request.set_name(call.command.value("collection", ""));
  const auto found = call.clients->admin.GetCollection(request.name());
  if (!found.ok()) return found.status();
  request.set_allow_deletion(Has(call.command, "allow_deletion"));
  request.set_basis(found->basis());
  *request.mutable_options() = found->collection().options();
  Fill(call.command["options"], request.mutable_options());
  if (Has(call.command["options"], "placement")) {  // Each kind of labels is an option of its own.
    auto* const placement = request.mutable_options()->mutable_placement();
    *placement = found->collection().options().placement();
    Fill(call.command["options"]["placement"], placement);
  }
  return NoResult(call.clients->admin.UpdateCollection(request).status());
}

Result DropCollection(const Invocation& call) {
  return NoResult(call.clients->admin.DropCollection(call.command["collection"]).status());
}

Result Append(const Invocation& call) {
  auto request = call.As<log::v1::AppendRequest>();
  if (!Has(call.command, "partition")) {
    client::Log& log = call.clients->log;
    const auto count = [&] { return log.PartitionCount(request.collection()); };
    const absl::StatusOr<uint32_t> partition =
        Has(call.command, "spread") ? log.PartitionFor(request, count, /*spread=*/true)
                                    : log.PartitionFor(request);
    if (!partition.ok()) return partition.status();
    request.set_partition(*partition);
  }
  Result result = Pick(call.clients->log.Append(request), {"success", "first_offset"});
  if (result.ok()) (*result)["partition"] = request.partition();
  return result;
}

Result Read(const Invocation& call) {
  auto request = call.As<log::v1::ReadRequest>();
  request.set_all_partitions(!Has(call.command, "partition"));
  for (const Json& one : ListIn(call.command, "after"))
    request.add_positions(one.get<std::string>());
  call.state.iterator.reset();
  auto responses = request.all_partitions() ? call.clients->log.OpenRead(request)
                                            : call.clients->log.OpenPartition(request);
  if (request.from_end() && !responses->Begin().ok()) return responses->Begin();
  return call.Open(std::move(responses), [](const auto& response, Items* items) {
    const size_t earlier = items->size();
    AddRecords(response.batches(), response.partition(), items);
    for (size_t i = earlier; i < items->size(); ++i) {
      Json& item = (*items)[i];
      item["position"] = client::PositionBehind(response, NumberIn(item, "offset"));
    }
  });
}

Result Trim(const Invocation& call) {
  return Pick(call.clients->log.Trim(call.As<log::v1::TrimRequest>()), {"oldest_offset"});
}

Result DescribeLog(const Invocation& call) {
  const auto stream = call.clients->log.Describe(call.As<log::v1::DescribeRequest>());
  if (!stream.ok()) return stream.status();
  return Json{
      {"partition_count", stream->partition_count()},
      {"partitions", PickEach(stream->partitions(), {"partition", "oldest_offset", "end_offset"})},
      {"positions", PickEach(stream->positions(), {"partition", "group", "next_offset"})},
      {"members", PickEach(stream->members(), {"group", "lease_id"})}};
}

Result ListStreams(const Invocation& call) {
  return call.Open([clients = call.clients, request = call.As<log::v1::ListRequest>()](
                       Items* items) mutable -> absl::StatusOr<bool> {
    const auto page = clients->log.List(request);
    if (!page.ok()) return page.status();
    for (const std::string& stream : page->streams()) {
      items->push_back({{"stream", Encoded(stream)}});
      request.set_after(stream);
    }
    return page->more();
  });
}

Result SetPosition(const Invocation& call) {
  return Pick(call.clients->log.SetPosition(call.As<log::v1::SetPositionRequest>()),
              {"success", "next_offset"});
}

Result Join(const Invocation& call) {
  return NoResult(call.clients->log.Join(call.As<log::v1::JoinRequest>()));
}

Result Claim(const Invocation& call) {
  return Pick(call.clients->log.Claim(call.As<log::v1::ClaimRequest>()),
              {"success", "claim", "next_offset"});
}

Result Release(const Invocation& call) {
  return NoResult(call.clients->log.Release(call.As<log::v1::ReleaseRequest>()));
}

Json InfoJson(const object::v1::ObjectInfo& info) {
  Json result = Pick(info, {"name", "version", "size", "crc32c"});
  result.update(Pick(info.attributes(), {"content_type", "metadata"}));
  return result;
}

Result PutObject(const Invocation& call) {
  auto request = call.As<object::v1::PutRequest>();
  Fill(call.command, request.mutable_options());
  Fill(call.command, request.mutable_options()->mutable_attributes());
  const client::SourceOptions options{Has(call.command, "allow_empty")};
  if (Has(call.command, "path") && !Has(call.command, "fail_after")) {
    const int fd = open(call.command["path"].get<std::string>().c_str(), O_RDONLY | O_CLOEXEC);
    if (Has(call.command, "skip"))
      lseek(fd, static_cast<off_t>(NumberIn(call.command, "skip")), SEEK_SET);
    auto put = call.clients->objects.PutFile(request, fd, nullptr, options);
    for (uint64_t made = 1; !put.ok() && made < NumberIn(call.command, "attempts"); ++made)
      put = call.clients->objects.PutFile(request, fd, nullptr, options);
    close(fd);
    return Pick(put, {"success", "version", "size"});
  }
  std::ifstream file;
  uint64_t left = Has(call.command, "fail_after") ? NumberIn(call.command, "fail_after") : 0;
  client::Objects::Source source;
  if (Has(call.command, "path")) {
    file.open(call.command["path"].get<std::string>(), std::ios::binary);
    source = [&](char* buffer, size_t size) -> absl::StatusOr<size_t> {
      if (left == 0) return absl::AbortedError(kSourceError);
      file.read(buffer, static_cast<std::streamsize>(std::min<uint64_t>(size, left)));
      left -= static_cast<uint64_t>(file.gcount());
      return static_cast<size_t>(file.gcount());
    };
  }
  const auto response = call.clients->objects.Put(request, source, options);
  if (response.status().message() == kSourceError) return Json{{"failed", true}};
  return Pick(response, {"success", "version", "size"});
}

Result GetObject(const Invocation& call) {
  if (Has(call.command, "attempts")) return Json{{"not_applicable", true}};  // It takes a callback.
  std::ofstream file(call.command["path"].get<std::string>(), std::ios::binary);
  const auto info = call.clients->objects.Get(
      call.As<object::v1::GetRequest>(), [&](const auto& /*info*/, absl::string_view bytes) {
        file.write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
        return file.good() ? absl::OkStatus() : absl::AbortedError("the file cannot be written");
      });
  if (!info.ok()) return info.status();
  return info->has_value() ? InfoJson(**info) : Json();
}

Result StatObject(const Invocation& call) {
  const auto found = call.clients->objects.Stat(call.As<object::v1::StatRequest>());
  if (!found.ok()) return found.status();
  return found->has_info() ? InfoJson(found->info()) : Json();
}

Result DeleteObject(const Invocation& call) {
  return Pick(call.clients->objects.Delete(call.As<object::v1::DeleteRequest>()), {"success"});
}

Result ListObjects(const Invocation& call) {
  return call.Open([clients = call.clients, request = call.As<object::v1::ListRequest>()](
                       Items* items) -> absl::StatusOr<bool> {
    const auto take = [&](const object::v1::ObjectInfo& info) {
      items->push_back(InfoJson(info));
      return true;
    };
    const auto take_folder = [&](const std::string& name) {
      object::v1::ObjectInfo folder;
      folder.set_name(name);
      return take(folder);
    };
    const absl::Status status = request.delimiter().empty()
                                    ? clients->objects.List(request, take)
                                    : clients->objects.ListByFolder(request, take, take_folder);
    if (!status.ok()) return status;
    return false;
  });
}

Result Record(const Invocation& call) {
  const auto response = call.clients->timeseries.Record(call.As<timeseries::v1::RecordRequest>());
  if (!response.ok()) return response.status();
  Json refusals = Json::array();
  for (const timeseries::v1::Refusal& refusal : response->refusals()) {
    refusals.push_back(Pick(refusal, {"cells"}));
    refusals.back()["reason"] =
        std::string(absl::StripPrefix(RefusalReason_Name(refusal.reason()), "REFUSAL_REASON_"));
  }
  return Json{{"refusals", refusals}};
}

Result UseRecorder(const Invocation& call) {
  const auto request = call.As<timeseries::v1::RecordRequest>();
  client::TimeseriesRecorder recorder(&call.clients->timeseries, {request.collection()});
  for (const timeseries::v1::Cell& cell : request.cells()) {
    const auto series =
        recorder.GetSeries(cell.metric(), {cell.labels().begin(), cell.labels().end()});
    if (!series.ok()) return series.status();
    for (const double value : cell.values()) (*series)->Add(value);
  }
  const bool failed = !recorder.Flush().ok();
  return Json{{"lost", recorder.lost()}, {"failed", failed}};
}

Result Query(const Invocation& call) {
  const auto response = call.clients->timeseries.Query(call.As<timeseries::v1::QueryRequest>());
  if (!response.ok()) return response.status();
  Json points = Json::array();
  for (const timeseries::v1::Point& point : response->points()) {
    points.push_back(Pick(point, {"labels", "time_ms", "quantiles", "quantile_lows",
                                  "quantile_highs", "total", "total_series"}));
    points.back().update(Pick(point.histogram(), {"count", "sum", "min", "max", "last"}));
  }
  Json answer = Pick(*response, {"notes"});
  answer["points"] = points;
  return answer;
}

Result DeleteSeries(const Invocation& call) {
  return Pick(call.clients->timeseries.DeleteSeries(call.As<timeseries::v1::DeleteSeriesRequest>()),
              {"series", "cells"});
}

template <typename Request>
Request MetricsOf(const Invocation& call) {
  auto request = call.As<Request>();
  request.set_prefix(call.command.value("metric_prefix", ""));
  return request;
}

Result ScanCells(const Invocation& call) {
  return call.Open([clients = call.clients, request = MetricsOf<timeseries::v1::ScanRequest>(call)](
                       Items* items) mutable -> absl::StatusOr<bool> {
    const auto page = clients->timeseries.Scan(request);
    if (!page.ok()) return page.status();
    for (const timeseries::v1::Cell& cell : page->cells()) {
      items->push_back(Pick(cell, {"metric", "labels", "time_ms"}));
      items->back()["count"] = cell.histogram().count();
    }
    request.set_page_token(page->next_page_token());
    return !request.page_token().empty();
  });
}

Result ListMetrics(const Invocation& call) {
  const auto response =
      call.clients->timeseries.ListMetrics(MetricsOf<timeseries::v1::ListMetricsRequest>(call));
  if (!response.ok()) return response.status();
  return Json{{"metrics", PickEach(response->metrics(), {"metric", "series"})}};
}

}  // namespace

void AddRecords(const google::protobuf::RepeatedPtrField<log::v1::Batch>& batches,
                uint32_t partition, Items* items) {
  for (const log::v1::Batch& batch : batches) {
    uint64_t offset = batch.first_offset();
    for (const log::v1::Record& record : batch.records()) {
      Json& item = items->emplace_back(Pick(record, {"key", "value"}));
      item["partition"] = partition;
      item["offset"] = offset++;
      item["time_ms"] = batch.time_ms();
      item["headers"] = Json::array();
      for (const log::v1::Header& header : record.headers()) {
        item["headers"].push_back(Json::array({Encoded(header.name()), Encoded(header.value())}));
      }
    }
  }
}

DriverCommands CollectionCommands() {
  constexpr auto kReads = DriverCommand::kReads;
  constexpr auto kWrites = DriverCommand::kWrites;
  return {{"create_collection", {kWrites, CreateCollection}},
          {"drop_collection", {kWrites, DropCollection}},
          {"get_collection", {kReads, GetCollection}},
          {"list_collections", {kReads, ListCollections}},
          {"update_collection", {kWrites, UpdateCollection}},
          {"log_append", {kWrites, Append}},
          {"log_read", {kReads, Read}},
          {"log_trim", {kWrites, Trim}},
          {"log_describe", {kReads, DescribeLog}},
          {"log_list", {kReads, ListStreams}},
          {"log_set_position", {kWrites, SetPosition}},
          {"log_join", {kWrites, Join}},
          {"log_claim", {kWrites, Claim}},
          {"log_release", {kWrites, Release}},
          {"object_put", {kWrites, PutObject}},
          {"object_get", {kReads, GetObject}},
          {"object_stat", {kReads, StatObject}},
          {"object_delete", {kWrites, DeleteObject}},
          {"object_list", {kReads, ListObjects}},
          {"timeseries_record", {kWrites, Record}},
          {"timeseries_recorder", {kWrites, UseRecorder}},
          {"timeseries_query", {kReads, Query}},
          {"timeseries_delete", {kWrites, DeleteSeries}},
          {"timeseries_scan", {kReads, ScanCells}},
          {"timeseries_metrics", {kReads, ListMetrics}}};
}

}  // namespace rasputin::tests

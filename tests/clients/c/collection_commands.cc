// Carries out the driver's commands for collections, logs, objects and time series.

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/clients/c/session.h"

namespace rasputin::tests {
namespace {

// These leave `out` as it is if the field is missing.
template <typename T>
void TakeField(const Fields& in, const char* name, T* out) {
  if (in.Has(name)) *out = in.Get(name).get<T>();
}

void TakeField(const Fields& in, const char* name, Duration* out) {
  if (in.Has(name)) *out = in.Milliseconds(name);
}

void EditSettings(const Fields& in, CollectionSettings& out) {
  TakeField(in, "replication_factor", &out.replication_factor);
  TakeField(in, "history_retention_ms", &out.history_retention);
  TakeField(in, "real_time_order", &out.real_time_order);
  TakeField(in, "quota_bytes", &out.quota_bytes);
  TakeField(in, "retention_ms", &out.retention);
  TakeField(in, "retention_bytes", &out.retention_bytes);
  TakeField(in, "partitions", &out.partitions);
  TakeField(in, "no_record_isolation", &out.no_record_isolation);
  TakeField(in, "keep_ms", &out.keep);
  TakeField(in, "resource_attributes", &out.resource_attributes);
  TakeField(Fields(in.Get("placement")), "required_labels", &out.required_labels);
  TakeField(Fields(in.Get("placement")), "leader_labels", &out.leader_labels);
  const Fields split(in.Get("split"));
  TakeField(split, "size_bytes", &out.split.size_bytes);
  TakeField(split, "requests_per_second", &out.split.requests_per_second);
  TakeField(split, "cpu_millicores", &out.split.cpu_millicores);
  TakeField(split, "read_bytes_per_second", &out.split.read_bytes_per_second);
  TakeField(split, "written_bytes_per_second", &out.split.written_bytes_per_second);
  const Fields keyspace(in.Get("keyspace"));
  TakeField(keyspace, "slot_number", &out.keyspace.slot_number);
  TakeField(keyspace, "client_urls", &out.keyspace.client_urls);
  TakeField(keyspace, "request_bytes_max", &out.keyspace.request_bytes_max);
  TakeField(keyspace, "operations_max", &out.keyspace.operations_max);
  if (in.Has("durability")) out.async_durability = in.Text("durability") == "DURABILITY_ASYNC";
  if (in.Has("levels")) out.levels.clear();
  for (const Fields& level : in.List("levels")) {
    out.levels.push_back({level.Milliseconds("interval_ms"), level.Milliseconds("keep_ms"),
                          static_cast<std::uint32_t>(level.Number("buckets_joined"))});
  }
}

// The index is the number of the type.
constexpr std::array kTypeNames = {"",       "kv",         "client_leases", "log",
                                   "object", "timeseries", "etcd"};

Json ShowCollection(const CollectionInfo& info) {
  const CollectionSettings& settings = info.settings;
  return {{"collection", info.name},
          {"type", kTypeNames.at(static_cast<size_t>(info.type))},
          {"options",
           {{"replication_factor", settings.replication_factor},
            {"history_retention_ms", settings.history_retention.ms()},
            {"quota_bytes", settings.quota_bytes},
            {"retention_ms", settings.retention.ms()},
            {"retention_bytes", settings.retention_bytes},
            {"partitions", settings.partitions}}}};
}

Histogram HistogramOf(const Fields& in) {
  Histogram out;
  TakeField(in, "count", &out.count);
  TakeField(in, "sum", &out.sum);
  TakeField(in, "min", &out.min);
  TakeField(in, "max", &out.max);
  TakeField(in, "last", &out.last);
  TakeField(in, "buckets", &out.buckets);
  TakeField(in, "counts", &out.counts);
  return out;
}

Json RunAppend(const Fields& in, const Stream& stream) {
  AppendOptions options{in.call(), std::nullopt, in.IfGiven("expected_offset")};
  if (in.Has("partition")) options.partition = in.partition();
  options.spread = in.Flag("spread");
  options.quorum = in.Flag("quorum");
  options.time = in.Instant("time_ms");
  options.idempotency_key = in.idempotency_key();
  return Answer(stream.Append(RecordsOf(in), options), [](const AppendResult& done) -> Json {
    return {{"success", done.success},
            {"partition", done.partition},
            {"first_offset", done.first_offset}};
  });
}

ReadOptions ReadOptionsOf(const Fields& in) {
  ReadOptions options{in.call(), std::nullopt, in.IfGiven("from_offset")};
  if (in.Has("partition")) options.partition = in.partition();
  if (in.Has("from_time_ms")) options.from_time = in.Instant("from_time_ms");
  options.from_group = in.Text("from_group");
  options.from_end = in.Flag("from_end");
  options.follow = in.Flag("follow");
  options.skip_trimmed = in.Flag("skip_trimmed");
  options.limit = in.Number("limit");
  options.at = in.Number("at");
  options.staleness = in.Milliseconds("staleness_ms");
  options.at_least_version = in.Number("at_least_version");
  for (const Json& position : in.Get("after")) options.after.push_back(position.get<std::string>());
  return options;
}

Json RunRead(const Fields& in, const Stream& stream, Session* session) {
  const auto records = std::make_shared<RecordRange>(stream.Read(ReadOptionsOf(in)));
  return session->OpenShared(in, records, [records](const Record& record) {
    Json shown = ShowRecord(record);
    shown["position"] = records->position();
    return shown;
  });
}

Json ShowPartition(const PartitionInfo& info) {
  return {{"partition", info.partition},
          {"oldest_offset", info.oldest_offset},
          {"end_offset", info.end_offset}};
}

Json ShowGroup(const GroupInfo& info) {
  return {{"partition", info.partition},
          {"group", info.group},
          {"next_offset", info.next_offset},
          {"lease", info.lease}};
}

Json ShowStream(const StreamInfo& info) {
  return {{"partition_count", info.partition_count},
          {"partitions", ListOf(info.partitions, ShowPartition)},
          {"positions", ListOf(info.positions, ShowGroup)},
          {"members", ListOf(info.members, ShowGroup)}};
}

Json ShowGroupResult(const GroupResult& done) {
  return {{"success", done.success}, {"next_offset", done.next_offset}, {"claim", done.claim}};
}

Json ShowObject(const std::optional<ObjectInfo>& info) {
  if (!info) return nullptr;
  return {{"name", Encode(info->name)},
          {"version", info->version},
          {"size", info->size},
          {"crc32c", info->crc32c},
          {"content_type", info->content_type},
          {"metadata", info->metadata}};
}

Json ShowObjectResult(const ObjectResult& done) {
  return {{"success", done.success}, {"version", done.version}, {"size", done.size}};
}

template <typename T>
T FieldAs(const Fields& in, const char* name) {
  return in.Has(name) ? in.Get(name).get<T>() : T();
}

template <typename Transfer>
auto WithAttempts(const Fields& in, const Transfer& transfer) {
  for (std::uint64_t made = 1;; ++made) {
    auto result = transfer();
    if (result || made >= in.Number("attempts")) return result;
  }
}

Json RunPut(const Fields& in, const Objects& objects) {
  const std::string name = in.Bytes("name");
  const PutOptions options{in.call(),
                           in.Text("content_type"),
                           FieldAs<Labels>(in, "metadata"),
                           in.expected(),
                           in.Milliseconds("expires_after_ms"),
                           in.Flag("allow_empty")};
  if (!in.Has("path"))
    return Answer(objects.Put(name, in.Bytes("data"), options), ShowObjectResult);
  if (!in.Has("fail_after") && std::filesystem::is_regular_file(in.Text("path"))) {
    const int fd = open(in.Text("path").c_str(), O_RDONLY | O_CLOEXEC);
    lseek(fd, static_cast<off_t>(in.Number("skip")), SEEK_SET);
    const auto put = WithAttempts(in, [&] { return objects.PutFile(name, fd, options); });
    close(fd);
    return Answer(put, ShowObjectResult);
  }
  std::ifstream file(in.Text("path"), std::ios::binary);
  if (!in.Has("fail_after")) {
    return Answer(WithAttempts(in, [&] { return objects.PutFrom(name, file, options); }),
                  ShowObjectResult);
  }
  const std::string failure = "the driver's source fails";
  size_t left = in.Number("fail_after");
  const auto source = [&](char* buffer, size_t capacity) -> Result<size_t> {
    if (left == 0) return Error{Code::kAborted, failure};
    file.read(buffer, static_cast<std::streamsize>(std::min(capacity, left)));
    left -= static_cast<size_t>(file.gcount());
    return static_cast<size_t>(file.gcount());
  };
  const Result<ObjectResult> done = objects.PutFrom(name, source, options);
  if (!done && done.error().message == failure) return Ok({{"failed", true}});
  return Answer(done, ShowObjectResult);
}

Json ShowRefusal(const Refusal& refusal) {
  const char* const names[] = {"OTHER", "TOO_OLD", "IN_FUTURE", "TOO_MANY_SERIES"};
  return {{"reason", names[static_cast<int>(refusal.reason)]}, {"cells", refusal.cells}};
}

Json RunRecord(const Fields& in, const Timeseries& timeseries) {
  std::vector<Cell> cells;
  for (const Fields& cell : in.List("cells")) {
    cells.push_back({cell.Text("metric"), FieldAs<Labels>(cell, "labels"),
                     FieldAs<std::vector<double>>(cell, "values"), cell.Instant("time_ms"),
                     HistogramOf(Fields(cell.Get("histogram")))});
  }
  return Answer(timeseries.Record(cells, {in.call(), in.Flag("quorum")}),
                [](const RecordResult& done) -> Json {
                  return {{"refusals", ListOf(done.refusals, ShowRefusal)}};
                });
}

Json ShowPoint(const Point& point) {
  const Histogram& values = point.histogram;
  return {{"labels", point.labels},
          {"time_ms", MsOf(point.time)},
          {"count", values.count},
          {"sum", values.sum},
          {"min", values.min},
          {"max", values.max},
          {"last", values.last},
          {"quantiles", point.quantiles},
          {"total", point.total.value_or(0)},
          {"total_series", point.total_series},
          {"quantile_lows", point.quantile_lows},
          {"quantile_highs", point.quantile_highs}};
}

std::vector<LabelCondition> LabelConditionsOf(const Fields& in) {
  std::vector<LabelCondition> conditions;
  for (const Fields& one : in.List("conditions")) {
    conditions.push_back({one.Text("label"), FieldAs<std::vector<std::string>>(one, "values"),
                          one.Flag("negated"), one.Text("pattern")});
  }
  return conditions;
}

Json RunQuery(const Fields& in, const Timeseries& timeseries) {
  QueryOptions options{in.call(),
                       LabelConditionsOf(in),
                       in.Instant("from_ms"),
                       in.Instant("to_ms"),
                       in.Milliseconds("step_ms"),
                       FieldAs<std::vector<double>>(in, "quantiles"),
                       FieldAs<std::vector<std::string>>(in, "group_by"),
                       in.Flag("with_buckets"),
                       in.Number("at"),
                       in.Number("at_least_version")};
  return Answer(timeseries.Query(in.Text("metric"), options), [](const QueryResult& found) -> Json {
    return {{"points", ListOf(found.points, ShowPoint)}, {"notes", found.notes}};
  });
}

Json ShowCell(const Cell& cell) {
  return {{"metric", cell.metric},
          {"labels", cell.labels},
          {"time_ms", MsOf(cell.time)},
          {"count", cell.histogram.count}};
}

Json ShowMetric(const MetricInfo& info) {
  return {{"metric", info.metric}, {"series", info.series}};
}

}  // namespace

std::vector<Record> RecordsOf(const Fields& in) {
  std::vector<Record> records;
  for (const Fields& record : in.List("records")) {
    records.push_back({record.key(), record.Bytes("value")});
    for (const Json& header : record.Get("headers")) {
      records.back().headers.emplace_back(Decode(header[0]), Decode(header[1]));
    }
  }
  return records;
}

Json ShowRecord(const Record& record) {
  const Json headers = ListOf(record.headers, [](const auto& header) {
    return Json::array({Encode(header.first), Encode(header.second)});
  });
  return {
      {"partition", record.partition}, {"offset", record.offset}, {"key", Encode(record.key)},
      {"value", Encode(record.value)}, {"headers", headers},      {"time_ms", MsOf(record.time)}};
}

Json RunCollectionCommand(const Fields& in, Session* session) {
  const Client& client = *session->client;
  const std::string op = in.op();
  const auto edit = [&in](CollectionSettings& out) {
    EditSettings(Fields(in.Get("options")), out);
  };
  if (op == "drop_collection") return Answer(client.DropCollection(in.collection(), in.call()));
  if (op == "update_collection") {
    return Answer(
        client.UpdateCollection(in.collection(), {in.call(), in.Flag("allow_deletion")}, edit));
  }
  if (op == "get_collection")
    return Answer(client.GetCollection(in.collection(), in.call()), ShowCollection);
  if (op == "list_collections") {
    return Answer(client.ListCollections(in.call()), [](const CollectionList& list) {
      return ListOf(list.collections, ShowCollection);
    });
  }
  if (op != "create_collection") return nullptr;
  const auto type = static_cast<CollectionType>(
      std::find(kTypeNames.begin(), kTypeNames.end(), in.Text("type")) - kTypeNames.begin());
  CollectionOptions options{in.call(), static_cast<std::uint32_t>(in.Number("partitions"))};
  edit(options.settings);
  return Answer(client.CreateCollection(in.collection(), type, options));
}

Json RunLogCommand(const Fields& in, Session* session) {
  const Stream stream = session->client->stream(in.collection(), in.Bytes("stream"));
  const std::string op = in.op();
  const std::string group = in.Text("group");
  if (op == "log_append") return RunAppend(in, stream);
  if (op == "log_read") return RunRead(in, stream, session);
  if (op == "log_trim") {
    const auto trim = in.Flag("beyond_end") ? &Stream::TrimBeyondEnd : &Stream::Trim;
    return Answer((stream.*trim)(in.partition(), in.Number("before"), in.call()),
                  [](std::uint64_t oldest) -> Json {
                    return {{"oldest_offset", oldest}};
                  });
  }
  if (op == "log_describe" && (in.Has("group") || in.Has("at"))) {
    return Answer(stream.DescribeGroup(group, in.Number("at"), in.call()), ShowStream);
  }
  if (op == "log_describe") return Answer(stream.Describe(in.call()), ShowStream);
  if (op == "log_list") {
    return session->Open(
        in, session->client->ListStreams(in.collection(), in.Bytes("prefix"), in.call()),
        [](const std::string& name) -> Json {
          return {{"stream", Encode(name)}};
        });
  }
  if (op == "log_set_position") {
    return Answer(stream.SetPosition(in.position(), in.call()), ShowGroupResult);
  }
  if (op == "log_join") return Answer(stream.Join(group, in.Number("lease"), in.call()));
  if (op == "log_claim") {
    return Answer(stream.Claim(in.partition(), group, in.Number("lease"), in.call()),
                  ShowGroupResult);
  }
  if (op != "log_release") return nullptr;
  return Answer(stream.Release(in.partition(), group, in.Number("claim"), in.call()));
}

Json RunObjectCommand(const Fields& in, Session* session) {
  const Objects objects = session->client->objects(in.collection());
  const ObjectOptions options{in.call(), in.Number("offset"), in.Number("length"), in.Number("at"),
                              in.Flag("read_index")};
  const std::string name = in.Bytes("name");
  if (in.op() == "object_put") return RunPut(in, objects);
  if (in.op() == "object_get") {
    std::ofstream file(in.Text("path"), std::ios::binary);
    return Answer(WithAttempts(in, [&] { return objects.GetTo(name, file, options); }), ShowObject);
  }
  if (in.op() == "object_stat") return Answer(objects.Stat(name, options), ShowObject);
  if (in.op() == "object_delete") {
    return Answer(objects.Delete(name, in.IfGiven("expected_version"), in.call()),
                  ShowObjectResult);
  }
  if (in.op() != "object_list") return nullptr;
  const std::string prefix = in.Bytes("prefix");
  if (!in.Has("delimiter")) return session->Open(in, objects.List(prefix, options), ShowObject);
  return session->Open(in, objects.ListByFolder(prefix, in.Bytes("delimiter"), options),
                       ShowObject);
}

Json RunTimeseriesCommand(const Fields& in, Session* session) {
  const Timeseries timeseries = session->client->timeseries(in.collection());
  const std::string prefix = in.Text("metric_prefix");
  if (in.op() == "timeseries_record") return RunRecord(in, timeseries);
  if (in.op() == "timeseries_query") return RunQuery(in, timeseries);
  if (in.op() == "timeseries_scan") {
    return session->Open(in, timeseries.Scan(prefix, {in.call(), in.Number("at")}), ShowCell);
  }
  if (in.op() == "timeseries_delete") {
    const DeleteSeriesOptions options{in.call(), LabelConditionsOf(in), in.Flag("dry_run")};
    return Answer(timeseries.DeleteSeries(in.Text("metric"), options),
                  [](const DeletedSeries& gone) -> Json {
                    return {{"series", gone.series}, {"cells", gone.cells}};
                  });
  }
  if (in.op() != "timeseries_metrics") return nullptr;
  return Answer(timeseries.Metrics(prefix, in.call()), [](const MetricList& list) -> Json {
    return {{"metrics", ListOf(list.metrics, ShowMetric)}};
  });
}

}  // namespace rasputin::tests

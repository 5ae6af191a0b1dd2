// See collection_flags.h.

#include "client/cli/commands/collections/collection_flags.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/cli/context/time_flags.h"

namespace rasputin::client {
namespace {

using type::v1::CollectionOptions;

struct NumberOption {
  const char* flag;
  const char* json;
  enum { kBytes, kTime, kTimeOrZero } kind;
  uint64_t (CollectionOptions::*get)() const;
  void (CollectionOptions::*set)(uint64_t);
};

constexpr NumberOption kNumbers[] = {
    {"quota-bytes", "quota_bytes", NumberOption::kBytes, &CollectionOptions::quota_bytes,
     &CollectionOptions::set_quota_bytes},
    {"retention", "retention_ms", NumberOption::kTimeOrZero, &CollectionOptions::retention_ms,
     &CollectionOptions::set_retention_ms},
    {"retention-bytes", "retention_bytes", NumberOption::kBytes,
     &CollectionOptions::retention_bytes, &CollectionOptions::set_retention_bytes},
    {"keep", "keep_ms", NumberOption::kTime, &CollectionOptions::keep_ms,
     &CollectionOptions::set_keep_ms},
};

// A flag that only one type has, or two.
struct TypeFlag {
  const char* flag;
  type::v1::CollectionType type;
  const char* instead;  // Says what users of the other types are likely to mean.
  std::optional<type::v1::CollectionType> second_type{};
};

constexpr TypeFlag kTypeFlags[] = {
    {"retention", type::v1::COLLECTION_TYPE_LOG,
     "--history says how long replaced and deleted values are kept",
     type::v1::COLLECTION_TYPE_ETCD},
    {"retention-bytes", type::v1::COLLECTION_TYPE_LOG, "--quota-bytes limits the size"},
    {"partitions", type::v1::COLLECTION_TYPE_LOG, "ranges split by themselves"},
    {"record-isolation", type::v1::COLLECTION_TYPE_LOG, nullptr},
    {"no-record-isolation", type::v1::COLLECTION_TYPE_LOG, nullptr},
    {"keep", type::v1::COLLECTION_TYPE_OBJECT,
     "--history says how long replaced and deleted values are kept"},
    {"levels", type::v1::COLLECTION_TYPE_TIMESERIES, nullptr},
    {"resource-attributes", type::v1::COLLECTION_TYPE_TIMESERIES, nullptr},
    {"slot", type::v1::COLLECTION_TYPE_ETCD, nullptr},
    {"client-url", type::v1::COLLECTION_TYPE_ETCD, nullptr},
    {"request-bytes-max", type::v1::COLLECTION_TYPE_ETCD, nullptr},
    {"operations-max", type::v1::COLLECTION_TYPE_ETCD, nullptr},
    {"real-time-order", type::v1::COLLECTION_TYPE_KV, nullptr},
    {"no-real-time-order", type::v1::COLLECTION_TYPE_KV, nullptr},
};

std::string Word(const CommandLine& line, const std::string& flag) {
  return absl::AsciiStrToLower(absl::StripAsciiWhitespace(line.Text(flag)));
}

absl::Status Refuse(const CommandLine& line, const std::string& flag, const char* wanted) {
  return absl::InvalidArgumentError(absl::StrCat("flag --", flag, " must be ", wanted, ", not '",
                                                 absl::CEscape(line.Text(flag)), "'"));
}

// Whether a flag only switches off what the other types lack anyway.
bool IsNeutral(const CommandLine& line, const std::string& flag) {
  if (flag == "retention") return ParseMilliseconds(line.Text(flag)) == uint64_t{0};
  if (flag == "retention-bytes") return line.Number(flag, 0, 0).ok();
  return flag == "no-real-time-order";
}

bool ParseLevels(const std::string& text, CollectionOptions* options) {
  options->clear_levels();
  for (const std::string& one : SplitList(text)) {
    const std::vector<std::string> parts = absl::StrSplit(absl::StripAsciiWhitespace(one), ':');
    uint32_t joined = 0;
    if (parts.size() != 3 || !absl::SimpleAtoi(parts[2], &joined)) return false;
    const std::optional<uint64_t> interval = ParseMilliseconds(parts[0]);
    const std::optional<uint64_t> keep = ParseMilliseconds(parts[1]);
    if (!interval.has_value() || !keep.has_value()) return false;
    type::v1::Level* level = options->add_levels();
    level->set_interval_ms(*interval);
    level->set_keep_ms(*keep);
    level->set_buckets_joined(joined);
  }
  return !options->levels().empty();
}

absl::Status ReadKeyspaceFlags(const CommandLine& line, CollectionOptions* options) {
  if (line.Has("slot")) {
    const absl::StatusOr<uint64_t> slot = line.Number("slot", 0, UINT16_MAX);
    if (!slot.ok()) return slot.status();
    options->mutable_keyspace()->set_slot_number(static_cast<uint32_t>(*slot) + 1);
  }
  if (line.Has("request-bytes-max")) {
    const absl::StatusOr<uint64_t> bytes = line.Number("request-bytes-max", 1, UINT64_MAX);
    if (!bytes.ok()) return bytes.status();
    options->mutable_keyspace()->set_request_bytes_max(*bytes);
  }
  if (line.Has("operations-max")) {
    const absl::StatusOr<uint64_t> count = line.Number("operations-max", 1, UINT32_MAX);
    if (!count.ok()) return count.status();
    options->mutable_keyspace()->set_operations_max(static_cast<uint32_t>(*count));
  }
  if (!line.Has("client-url")) return absl::OkStatus();
  options->mutable_keyspace()->clear_client_urls();
  for (const std::string& url : SplitList(absl::StrJoin(line.Texts("client-url"), ","))) {
    if (url != "none") options->mutable_keyspace()->add_client_urls(url);
  }
  return absl::OkStatus();
}

}  // namespace

std::string CollectionTypeName(type::v1::CollectionType type) {
  if (!type::v1::CollectionType_IsValid(type)) return absl::StrCat("type ", int{type});
  return absl::StrReplaceAll(absl::AsciiStrToLower(type::v1::CollectionType_Name(type)),
                             {{"collection_type_", ""}, {"_", "-"}});
}

absl::StatusOr<type::v1::CollectionType> CollectionTypeFlag(const CommandLine& line) {
  for (const auto type : {type::v1::COLLECTION_TYPE_KV, type::v1::COLLECTION_TYPE_LOG,
                          type::v1::COLLECTION_TYPE_OBJECT, type::v1::COLLECTION_TYPE_TIMESERIES,
                          type::v1::COLLECTION_TYPE_ETCD}) {
    if (Word(line, "type") == CollectionTypeName(type)) return type;
  }
  return Refuse(line, "type", "kv, log, object, timeseries or etcd");
}

absl::Status CheckFlagsFitType(const CommandLine& line, type::v1::CollectionType type) {
  for (const TypeFlag& one : kTypeFlags) {
    if (one.type == type || one.second_type == type || !line.Has(one.flag)) continue;
    if (IsNeutral(line, one.flag)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "a collection of type ", CollectionTypeName(type), " has no --", one.flag,
        ", which belongs to the type ", CollectionTypeName(one.type),
        one.second_type ? " or " + CollectionTypeName(*one.second_type) : "", ": leave it out",
        one.instead == nullptr ? "" : absl::StrCat("; ", one.instead)));
  }
  return absl::OkStatus();
}

absl::Status ReadTypeOptions(const CommandLine& line, CollectionOptions* options) {
  if (line.Has("durability")) {
    const std::string mode = Word(line, "durability");
    if (mode != "quorum" && mode != "async") return Refuse(line, "durability", "quorum or async");
    options->set_durability(mode == "async" ? type::v1::DURABILITY_ASYNC
                                            : type::v1::DURABILITY_UNSPECIFIED);
  }
  for (const NumberOption& one : kNumbers) {
    if (!line.Has(one.flag)) continue;
    const absl::StatusOr<uint64_t> value =
        one.kind == NumberOption::kBytes
            ? line.Number(one.flag, 0, UINT64_MAX)
            : MillisecondsFlag(line, one.flag, one.kind == NumberOption::kTimeOrZero);
    if (!value.ok()) return value.status();
    (options->*one.set)(*value);
  }
  if (line.Has("partitions")) {
    const absl::StatusOr<uint64_t> count = line.Number("partitions", 1, UINT32_MAX);
    if (!count.ok()) return count.status();
    options->set_partitions(static_cast<uint32_t>(*count));
  }
  if (line.Has("record-isolation") && line.Has("no-record-isolation"))
    return absl::InvalidArgumentError("give either --record-isolation or --no-record-isolation");
  if (line.Has("record-isolation")) options->set_no_record_isolation(false);
  if (line.Has("no-record-isolation")) options->set_no_record_isolation(true);
  if (line.Has("levels") && !ParseLevels(line.Text("levels"), options)) {
    return Refuse(line, "levels", "a list of INTERVAL:KEEP:BUCKETS_JOINED like 10s:6h:1,5m:7d:2");
  }
  if (line.Has("resource-attributes")) {
    options->clear_resource_attributes();
    for (const std::string& name : SplitList(absl::StrJoin(line.Texts("resource-attributes"), ",")))
      options->add_resource_attributes(std::string(absl::StripAsciiWhitespace(name)));
    const auto is_ascii = [](const std::string& name) {
      return std::all_of(name.begin(), name.end(), absl::ascii_isascii);
    };
    const auto& names = options->resource_attributes();
    if (names.empty() || !std::all_of(names.begin(), names.end(), is_ascii))
      return Refuse(line, "resource-attributes", "a list like default,team,k8s.*, or none");
  }
  return ReadKeyspaceFlags(line, options);
}

void AddTypeOptions(const CollectionOptions& options, Columns* columns) {
  if (options.durability() == type::v1::DURABILITY_ASYNC)
    columns->Add("durability", "durability", "async");
  for (const NumberOption& one : kNumbers) {
    const uint64_t value = (options.*one.get)();
    if (value == 0) continue;
    columns->Add(one.flag, one.json, value,
                 one.kind == NumberOption::kBytes ? absl::StrCat(value) : MillisecondsText(value));
  }
  if (options.partitions() != 0) columns->Add("partitions", "partitions", options.partitions());
  if (options.no_record_isolation())
    columns->Add("record-isolation", "no_record_isolation", true, "off");
  Json levels;
  std::string text;
  for (const type::v1::Level& level : options.levels()) {
    absl::StrAppend(&text, text.empty() ? "" : ",", MillisecondsText(level.interval_ms()), ":",
                    MillisecondsText(level.keep_ms()), ":", level.buckets_joined());
    levels.push_back({{"interval_ms", level.interval_ms()},
                      {"keep_ms", level.keep_ms()},
                      {"buckets_joined", level.buckets_joined()}});
  }
  if (!text.empty()) columns->Add("levels", "levels", levels, text);
  if (!options.resource_attributes().empty())
    columns->Add("resource-attributes", "resource_attributes", options.resource_attributes());
  const type::v1::KeyspaceOptions& keyspace = options.keyspace();
  if (keyspace.slot_number() == 0) return;
  columns->Add("slot", "slot", keyspace.slot_number() - 1);
  if (!keyspace.client_urls().empty())
    columns->Add("client-url", "client_urls", keyspace.client_urls());
  columns->Add("request-bytes-max", "request_bytes_max", keyspace.request_bytes_max())
      .Add("operations-max", "operations_max", keyspace.operations_max());
}

}  // namespace rasputin::client

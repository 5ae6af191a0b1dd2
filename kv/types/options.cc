// See options.h.

#include "kv/types/options.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "kv/types/table.h"

namespace rasputin::kv {
namespace {

using type::v1::CollectionOptions;
using type::v1::KeyspaceOptions;
using type::v1::Level;

constexpr uint64_t kHourMs = 3'600'000;
constexpr uint64_t kDayMs = 24 * kHourMs;
constexpr uint64_t kTimeMsMax = 36'525 * kDayMs;
constexpr uint32_t kPartitionsMax = 1024;
constexpr uint64_t kNoteBytesMax = 512;
constexpr int kLevelsMax = 8;
constexpr uint32_t kBucketsJoinedMax = 64;
// This bounds the cells that one cell of the last level covers.
constexpr uint64_t kIntervalRatioMax = 10'000;
constexpr uint64_t kKeyspaceQuotaBytes = uint64_t{64} << 30;
// These two defaults are etcd's.
constexpr uint64_t kKeyspaceRequestBytes = 3 << 19;
constexpr uint32_t kKeyspaceOperations = 128;
constexpr uint64_t kKeyspaceRequestBytesMin = 1 << 10;
constexpr int kResourceAttributesMax = 64;
constexpr size_t kResourceAttributeBytesMax = 128;
constexpr int kClientUrlsMax = 16;
constexpr size_t kClientUrlBytesMax = 512;

template <typename... Parts>
absl::Status Invalid(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

absl::Status CheckFitsType(type::v1::CollectionType type, const CollectionOptions& options) {
  const bool is_kv = type == type::v1::COLLECTION_TYPE_KV;
  const bool is_log = type == type::v1::COLLECTION_TYPE_LOG;
  const bool is_object = type == type::v1::COLLECTION_TYPE_OBJECT;
  const bool is_series = type == type::v1::COLLECTION_TYPE_TIMESERIES;
  const bool is_keyspace = type == type::v1::COLLECTION_TYPE_ETCD;
  const bool of_users = is_kv || HasItems(type);
  const struct {
    const char* name;
    bool given;
    bool fits;
  } all[] = {
      {"history_retention_ms", options.history_retention_ms() != 0, of_users},
      {"real_time_order", options.real_time_order(), is_kv},
      {"async durability", options.durability() == type::v1::DURABILITY_ASYNC,
       of_users && !is_object && !is_keyspace},
      {"quota_bytes", options.quota_bytes() != 0, of_users},
      {"retention_ms", options.retention_ms() != 0, is_log || is_keyspace},
      {"retention_bytes", options.retention_bytes() != 0, is_log},
      {"partitions", options.partitions() != 0, is_log},
      {"no_record_isolation", options.no_record_isolation(), is_log},
      {"keep_ms", options.keep_ms() != 0, is_object},
      {"levels", !options.levels().empty(), is_series},
      {"resource_attributes", !options.resource_attributes().empty(), is_series},
      {"restore_note", !options.restore_note().empty(), of_users},
      {"keyspace options", options.keyspace().ByteSizeLong() != 0, is_keyspace},
  };
  for (const auto& option : all) {
    if (!option.given || option.fits) continue;
    return Invalid("a collection of type ", NameOfType(type), " has no ", option.name,
                   ": leave the option out, or create a collection of another type");
  }
  return absl::OkStatus();
}

absl::Status CheckTime(const char* name, uint64_t ms) {
  if (ms <= kTimeMsMax) return absl::OkStatus();
  return Invalid(name, " is ", ms, "; it must be at most ", kTimeMsMax, ", which is 100 years");
}

Level MakeLevel(uint64_t interval_ms, uint64_t keep_ms, uint32_t buckets_joined) {
  Level level;
  level.set_interval_ms(interval_ms);
  level.set_keep_ms(keep_ms);
  level.set_buckets_joined(buckets_joined);
  return level;
}

CollectionOptions DefaultsOf(type::v1::CollectionType type) {
  CollectionOptions options;
  if (type == type::v1::COLLECTION_TYPE_LOG) options.set_partitions(1);
  if (type == type::v1::COLLECTION_TYPE_OBJECT) options.set_keep_ms(kHourMs);
  if (type == type::v1::COLLECTION_TYPE_TIMESERIES) {
    *options.add_levels() = MakeLevel(10'000, 6 * kHourMs, 1);
    *options.add_levels() = MakeLevel(300'000, 7 * kDayMs, 2);
    *options.add_levels() = MakeLevel(kHourMs, 400 * kDayMs, 4);
  }
  return options;
}

absl::Status CheckLevel(const Level& level, const Level& first, const Level* finer) {
  absl::Status status = CheckTime("interval_ms", level.interval_ms());
  status.Update(CheckTime("keep_ms", level.keep_ms()));
  if (!status.ok()) return status;
  if (level.interval_ms() == 0) return Invalid("interval_ms is 0; it must be at least 1");
  if (level.buckets_joined() == 0 || level.buckets_joined() > kBucketsJoinedMax) {
    return Invalid("buckets_joined is ", level.buckets_joined(), "; it must be from 1 to ",
                   kBucketsJoinedMax);
  }
  if (level.keep_ms() != 0 && level.keep_ms() < level.interval_ms()) {
    return Invalid("keep_ms is ", level.keep_ms(), "; it must be at least the interval of ",
                   level.interval_ms(), ", or 0 for ever");
  }
  if (finer == nullptr) return absl::OkStatus();
  if (level.interval_ms() % finer->interval_ms() != 0 ||
      level.interval_ms() / first.interval_ms() > kIntervalRatioMax) {
    return Invalid("interval_ms is ", level.interval_ms(), "; it must be a multiple of ",
                   finer->interval_ms(), ", and at most ", kIntervalRatioMax, " times the first");
  }
  if (level.buckets_joined() % finer->buckets_joined() != 0) {
    return Invalid("buckets_joined is ", level.buckets_joined(), "; it must be a multiple of ",
                   finer->buckets_joined());
  }
  if (level.keep_ms() != 0 && (finer->keep_ms() == 0 || level.keep_ms() <= finer->keep_ms())) {
    return Invalid("keep_ms is ", level.keep_ms(),
                   "; it must be longer than at the level before, or 0 for ever");
  }
  return absl::OkStatus();
}

absl::Status CheckLimits(const CollectionOptions& options) {
  if (!type::v1::Durability_IsValid(options.durability())) {
    return Invalid("durability is ", int{options.durability()}, "; it must be quorum or async");
  }
  if (options.partitions() > kPartitionsMax) {
    return Invalid("partitions is ", options.partitions(), "; it must be at most ", kPartitionsMax);
  }
  if (options.restore_note().size() > kNoteBytesMax) {
    return Invalid("restore_note has ", options.restore_note().size(), " bytes; the limit is ",
                   kNoteBytesMax);
  }
  const auto& levels = options.levels();
  if (levels.size() > kLevelsMax) {
    return Invalid("there are ", levels.size(), " levels; at most ", kLevelsMax, " are allowed");
  }
  for (int i = 0; i < levels.size(); ++i) {
    const absl::Status status = CheckLevel(levels[i], levels[0], i == 0 ? nullptr : &levels[i - 1]);
    if (!status.ok()) return Invalid("levels[", i, "].", status.message());
  }
  absl::Status status = CheckTime("history_retention_ms", options.history_retention_ms());
  status.Update(CheckTime("retention_ms", options.retention_ms()));
  status.Update(CheckTime("keep_ms", options.keep_ms()));
  return status;
}

bool IsAttributePattern(absl::string_view name) {
  return !name.empty() && name.size() <= kResourceAttributeBytesMax &&
         name.find('*') == name.rfind('*') && name.find_first_of(",\"'") == name.npos &&
         std::all_of(name.begin(), name.end(), absl::ascii_isgraph);
}

absl::Status CheckResourceAttributes(const CollectionOptions& options) {
  const auto& names = options.resource_attributes();
  if (names.size() > kResourceAttributesMax) {
    return Invalid("there are ", names.size(), " resource attributes; at most ",
                   kResourceAttributesMax, " are allowed: use a pattern such as k8s.*");
  }
  if (std::all_of(names.begin(), names.end(), IsAttributePattern)) return absl::OkStatus();
  return Invalid("a resource attribute must look like team or k8s.*.name, in at most ",
                 kResourceAttributeBytesMax,
                 " characters of ASCII with at most one * and without spaces, commas or quotes");
}

bool IsClientUrl(absl::string_view url) {
  return url.size() <= kClientUrlBytesMax &&
         (absl::ConsumePrefix(&url, "http://") || absl::ConsumePrefix(&url, "https://")) &&
         !url.empty() && std::all_of(url.begin(), url.end(), absl::ascii_isgraph);
}

absl::Status CheckKeyspace(const KeyspaceOptions& keyspace) {
  if (keyspace.slot_number() > kKeyspaceSlotsMax) {
    return Invalid("the slot is ", keyspace.slot_number() - 1, "; it must be from 0 to ",
                   kKeyspaceSlotsMax - 1);
  }
  if (keyspace.request_bytes_max() < kKeyspaceRequestBytesMin ||
      keyspace.request_bytes_max() > kKeyspaceRequestBytesMax) {
    return Invalid("request_bytes_max is ", keyspace.request_bytes_max(), "; it must be from ",
                   kKeyspaceRequestBytesMin, " to ", kKeyspaceRequestBytesMax);
  }
  if (keyspace.operations_max() > kKeyspaceOperationsMax) {
    return Invalid("operations_max is ", keyspace.operations_max(), "; it must be at most ",
                   kKeyspaceOperationsMax);
  }
  const auto& urls = keyspace.client_urls();
  if (urls.size() > kClientUrlsMax) {
    return Invalid("there are ", urls.size(), " client URLs; at most ", kClientUrlsMax,
                   " are allowed");
  }
  if (std::all_of(urls.begin(), urls.end(), IsClientUrl)) return absl::OkStatus();
  return Invalid("a client URL must look like https://HOST:PORT or http://HOST:PORT, in at most ",
                 kClientUrlBytesMax, " characters of ASCII without spaces");
}

// A quota of 0 means the default only at the creation, so that an update can lift the limit.
absl::Status SettleKeyspace(const CollectionOptions* before, CollectionOptions* options) {
  KeyspaceOptions fallback;
  fallback.set_request_bytes_max(kKeyspaceRequestBytes);
  fallback.set_operations_max(kKeyspaceOperations);
  if (before != nullptr) {
    fallback.MergeFrom(before->keyspace());
  } else if (options->quota_bytes() == 0) {
    options->set_quota_bytes(kKeyspaceQuotaBytes);
  }
  fallback.clear_client_urls();
  fallback.MergeFrom(options->keyspace());
  *options->mutable_keyspace() = fallback;
  return CheckKeyspace(fallback);
}

absl::Status CheckUnchanged(const CollectionOptions& before, const CollectionOptions& after) {
  if (before.partitions() != after.partitions()) {
    return Invalid("the collection has ", before.partitions(),
                   " partitions, which cannot change because keys would lose their order: create "
                   "another collection");
  }
  const auto same_cells = [](const Level& a, const Level& b) {
    return a.interval_ms() == b.interval_ms() && a.buckets_joined() == b.buckets_joined();
  };
  if (std::equal(before.levels().begin(), before.levels().end(), after.levels().begin(),
                 after.levels().end(), same_cells)) {
    return absl::OkStatus();
  }
  return Invalid(
      "of the levels only the time to keep can change: repeat their intervals and joined buckets, "
      "or create another collection");
}

}  // namespace

absl::Status SettleOptions(type::v1::CollectionType type, const CollectionOptions* before,
                           CollectionOptions* options) {
  if (absl::Status status = CheckFitsType(type, *options); !status.ok()) return status;
  const CollectionOptions fallback = before == nullptr ? DefaultsOf(type) : *before;
  if (options->partitions() == 0) options->set_partitions(fallback.partitions());
  if (options->keep_ms() == 0) options->set_keep_ms(fallback.keep_ms());
  if (options->levels().empty()) *options->mutable_levels() = fallback.levels();
  if (options->resource_attributes().empty())
    *options->mutable_resource_attributes() = fallback.resource_attributes();
  options->set_resource_attributes_changed_ms(fallback.resource_attributes_changed_ms());
  absl::Status status = CheckLimits(*options);
  status.Update(CheckResourceAttributes(*options));
  if (type == type::v1::COLLECTION_TYPE_ETCD) status.Update(SettleKeyspace(before, options));
  if (before != nullptr) status.Update(CheckUnchanged(*before, *options));
  return status;
}

}  // namespace rasputin::kv

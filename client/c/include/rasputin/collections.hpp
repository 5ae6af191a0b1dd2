// Defines the settings and descriptions of collections.
//
// They are plain values, whose fields are those of the C interface.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_COLLECTIONS_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_COLLECTIONS_HPP_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "collections.h"
#include "values.hpp"

namespace rasputin {

// What a collection holds.
enum class CollectionType {
  kKv = RASPUTIN_COLLECTION_KV,
  kLog = RASPUTIN_COLLECTION_LOG,
  kObject = RASPUTIN_COLLECTION_OBJECT,
  kTimeseries = RASPUTIN_COLLECTION_TIMESERIES,
  kEtcd = RASPUTIN_COLLECTION_ETCD
};

// One resolution of a time series. See rasputin_level.
struct TimeseriesLevel {
  Duration interval{};
  Duration keep{};
  std::uint32_t buckets_joined = 0;
};

// The port and the limits of a keyspace of etcd.
struct KeyspaceSettings {
  std::uint32_t slot_number = 0;
  std::vector<std::string> client_urls{};
  std::uint64_t request_bytes_max = 0;
  std::uint32_t operations_max = 0;
};

// The settings of a collection. See rasputin_collection_settings.
struct CollectionSettings {
  std::uint32_t replication_factor = 0;
  rasputin_split_thresholds split{};
  std::map<std::string, std::string> required_labels{};
  Duration history_retention{};
  bool real_time_order = false;
  bool async_durability = false;
  std::uint64_t quota_bytes = 0;
  Duration retention{};
  std::uint64_t retention_bytes = 0;
  std::uint32_t partitions = 0;
  Duration keep{};
  std::vector<TimeseriesLevel> levels{};
  std::vector<std::string> resource_attributes{};
  KeyspaceSettings keyspace{};
  std::map<std::string, std::string> leader_labels{};
  bool no_record_isolation = false;
};

// The options of a new collection. See rasputin_collection_options.
struct CollectionOptions {
  CallOptions call{};
  std::uint32_t partitions = 0;
  CollectionSettings settings{};
};

// Describes a collection. See rasputin_collection_info.
struct CollectionInfo {
  std::string name{};
  std::uint64_t id = 0;
  CollectionType type = CollectionType::kKv;
  bool ready = false;
  bool dropping = false;
  bool over_quota = false;
  CollectionSettings settings{};
};

// The collections, ordered by id. The list is complete, so `more` is false.
struct CollectionList {
  std::vector<CollectionInfo> collections{};
  bool more = false;
};

// The options of an update. See rasputin_update_options.
struct UpdateOptions {
  CallOptions call{};
  bool allow_deletion = false;
};

namespace detail {

inline rasputin_level ToC(const TimeseriesLevel& in) {
  return {in.interval.ms(), in.keep.ms(), in.buckets_joined, {}};
}

inline TimeseriesLevel From(const rasputin_level& in) {
  return {std::chrono::milliseconds(in.interval_ms), std::chrono::milliseconds(in.keep_ms),
          in.buckets_joined};
}

inline CollectionSettings From(const rasputin_collection_settings& in) {
  CollectionSettings out;
  out.replication_factor = in.replication_factor;
  out.real_time_order = in.real_time_order;
  out.quota_bytes = in.quota_bytes;
  out.retention_bytes = in.retention_bytes;
  out.partitions = in.partitions;
  out.no_record_isolation = in.no_record_isolation;
  out.split = in.split;
  out.async_durability = in.async_durability;
  out.history_retention = std::chrono::milliseconds(in.history_retention_ms);
  out.retention = std::chrono::milliseconds(in.retention_ms);
  out.keep = std::chrono::milliseconds(in.keep_ms);
  out.required_labels =
      PairsFrom<decltype(out.required_labels)>(in.required_labels, in.required_label_count);
  out.leader_labels =
      PairsFrom<decltype(out.leader_labels)>(in.leader_labels, in.leader_label_count);
  out.levels = AllFrom<TimeseriesLevel>(in.levels, in.level_count, From);
  out.resource_attributes =
      AllFrom<std::string>(in.resource_attributes, in.resource_attribute_count, From);
  out.keyspace = {in.keyspace.slot_number,
                  AllFrom<std::string>(in.keyspace.client_urls, in.keyspace.client_url_count, From),
                  in.keyspace.request_bytes_max, in.keyspace.operations_max};
  return out;
}

inline CollectionInfo From(const rasputin_collection_info& in) {
  return {in.name,          in.id,       static_cast<CollectionType>(in.type),
          in.ready,         in.dropping, in.over_quota,
          From(in.settings)};
}

inline CollectionList From(const rasputin_collection_list& in) {
  return {AllFrom<CollectionInfo>(in.collections, in.count, From), in.more};
}

// Owns the lists that the C form of some settings points to.
class SettingsLists {
 public:
  // It leaves alone what a later library has in the place of `reserved`.
  void Fill(const CollectionSettings& in, rasputin_collection_settings* out) {
    labels_ = AllToC<rasputin_pair>(in.required_labels);
    leader_labels_ = AllToC<rasputin_pair>(in.leader_labels);
    levels_ = AllToC<rasputin_level>(in.levels, ToC);
    attributes_ = AllToC<rasputin_bytes>(in.resource_attributes);
    urls_ = AllToC<rasputin_bytes>(in.keyspace.client_urls);
    out->replication_factor = in.replication_factor;
    out->real_time_order = in.real_time_order;
    out->quota_bytes = in.quota_bytes;
    out->retention_bytes = in.retention_bytes;
    out->partitions = in.partitions;
    out->no_record_isolation = in.no_record_isolation;
    out->split = in.split;
    out->async_durability = in.async_durability;
    out->history_retention_ms = in.history_retention.ms();
    out->retention_ms = in.retention.ms();
    out->keep_ms = in.keep.ms();
    out->required_labels = labels_.data();
    out->required_label_count = labels_.size();
    out->leader_labels = leader_labels_.data();
    out->leader_label_count = leader_labels_.size();
    out->levels = levels_.data();
    out->level_count = levels_.size();
    out->resource_attributes = attributes_.data();
    out->resource_attribute_count = attributes_.size();
    out->keyspace = {in.keyspace.slot_number, urls_.data(), urls_.size(),
                     in.keyspace.request_bytes_max, in.keyspace.operations_max};
  }

 private:
  std::vector<rasputin_pair> labels_;
  std::vector<rasputin_pair> leader_labels_;
  std::vector<rasputin_level> levels_;
  std::vector<rasputin_bytes> attributes_;
  std::vector<rasputin_bytes> urls_;
};

// Lets a function of the program serve as a rasputin_settings_editor.
struct SettingsEditor {
  static rasputin_error* Run(void* context, rasputin_collection_settings* plain) noexcept {
    auto* const editor = static_cast<SettingsEditor*>(context);
    return editor->relay.Run([&] {
      editor->settings = From(*plain);
      editor->edit(editor->settings);
      editor->lists.Fill(editor->settings, plain);
      return Status();
    });
  }

  const std::function<void(CollectionSettings&)>& edit;
  CollectionSettings settings{};
  SettingsLists lists{};
  Relay relay{};
};

}  // namespace detail

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_COLLECTIONS_HPP_

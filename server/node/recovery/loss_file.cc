// See loss_file.h.

#include "server/node/recovery/loss_file.h"

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <sstream>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "google/protobuf/util/json_util.h"
#include "kv/format/item_key.h"
#include "kv/log/log_keys.h"
#include "range/types/descriptor.h"
#include "server/os/disk/posix_directory.h"

namespace rasputin::server {
namespace {

using storage::v1::LossReport;
using storage::v1::LostRange;

// Returns `open` for a bound that is not within the collection.
std::string LostBoundText(const range::RangeDescriptor& range, const std::string& bound,
                          const char* open) {
  const std::string prefix = range::CollectionPrefix(range.collection_id());
  if (!absl::StartsWith(bound, prefix) || bound == prefix) return open;
  const absl::string_view key = range::UserKey(bound);
  const std::optional<kv::ItemKeyParts> item = kv::ParseItemKey(key);
  if (range.collection_type() == 0 || !item.has_value()) {
    return absl::StrCat("'", absl::CHexEscape(key), "'");
  }
  std::string name = absl::StrCat("'", absl::CHexEscape(item->name), "'");
  if (item->position.empty()) return name;
  if (range.collection_type() != type::v1::COLLECTION_TYPE_LOG) return "within " + name;
  const kv::LogKeyParts place = kv::ParseLogPosition(item->position);
  return absl::StrCat(name, " partition ", place.partition, " offset ", place.offset);
}

}  // namespace

void ShowLostRanges(const std::vector<range::NewRange>& ranges, bool are_made, std::ostream* out) {
  for (const range::NewRange& made : ranges) {
    const range::RangeDescriptor& range = made.lost.range();
    *out << "range " << range.range_id() << " HAS LOST ALL ITS REPLICAS";
    if (are_made) {
      *out << ": it begins anew, empty, on store " << range.replicas(0).store_id();
    }
    if (made.lost.collection().empty()) {
      *out << "\n  its collection was dropped, or no survivor has heard of it\n";
      continue;
    }
    *out << "\n  gone: collection " << made.lost.collection() << ", from "
         << LostBoundText(range, range.start_key(), "its start") << " to "
         << LostBoundText(range, range.end_key(), "its end") << "\n";
  }
}

LossFile::LossFile(std::string node_dir, uint64_t cluster_id,
                   const std::vector<consensus::StoreId>& lost)
    : node_dir_(std::move(node_dir)) {
  empty_.set_cluster_id(cluster_id);
  for (const consensus::StoreId store : lost) empty_.add_lost_store_ids(store.value());
}

LossReport LossFile::Read() const {
  std::stringstream text;
  text << std::ifstream(absl::StrCat(node_dir_, "/", kLossFileName)).rdbuf();
  LossReport found;
  const bool same = google::protobuf::util::JsonStringToMessage(text.str(), &found).ok() &&
                    std::equal(found.lost_store_ids().begin(), found.lost_store_ids().end(),
                               empty_.lost_store_ids().begin(), empty_.lost_store_ids().end());
  return same ? found : empty_;
}

absl::Status LossFile::Add(const std::vector<range::NewRange>& ranges) const {
  if (ranges.empty()) return absl::OkStatus();
  LossReport loss = Read();
  std::map<std::string, LostRange> by_start;
  for (const LostRange& lost : loss.ranges()) by_start[lost.range().start_key()] = lost;
  for (const range::NewRange& made : ranges) {
    by_start[made.lost.range().start_key()] = made.lost;
  }
  loss.clear_ranges();
  for (const auto& [start, lost] : by_start) *loss.add_ranges() = lost;
  google::protobuf::util::JsonPrintOptions options;
  options.add_whitespace = true;
  std::string text;
  if (!google::protobuf::util::MessageToJsonString(loss, &text, options).ok()) {
    return absl::InternalError("the lost ranges cannot be written as JSON");
  }
  const absl::StatusOr<std::unique_ptr<PosixDirectory>> folder = PosixDirectory::At(node_dir_);
  return folder.ok() ? (*folder)->ReplaceFile(kLossFileName, text) : folder.status();
}

void LossFile::AdviseRestore(std::ostream* out) const {
  *out << "\nOnce the cluster serves, fill the lost keys from a backup, before programs write "
          "them:\n    rasputin restore BACKUP --lost "
       << node_dir_ << "/" << kLossFileName << "\n";
}

}  // namespace rasputin::server

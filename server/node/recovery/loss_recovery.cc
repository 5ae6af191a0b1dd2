// See loss_recovery.h.

#include "server/node/recovery/loss_recovery.h"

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
#include "server/node/recovery/audit_file.h"
#include "server/os/clock/clock.h"
#include "server/os/disk/posix_directory.h"

namespace rasputin::server {
namespace {

using storage::v1::LossReport;
using storage::v1::LostRange;
using storage::v1::SurvivorReport;

std::map<uint64_t, uint64_t> GenerationsOf(const SurvivorReport& report) {
  std::map<uint64_t, uint64_t> generations;
  for (const auto& replica : report.replicas()) {
    generations[replica.range().range_id()] = replica.range().generation();
  }
  return generations;
}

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

bool LossRecovery::HasForgottenAll(const SurvivorReport& report) const {
  const auto& forgotten = report.forgotten_store_ids();
  return std::all_of(lost_.begin(), lost_.end(), [&forgotten](consensus::StoreId store) {
    return std::count(forgotten.begin(), forgotten.end(), store.value()) > 0;
  });
}

// All survivors plan from the same files, so that a repetition finds the ranges that it has made.
// Counter-example with the present state: the new range moves to another store, the command is
// repeated with that store's old report, and an empty range takes the place of the filled one.
absl::Status LossRecovery::Plan(const SurvivorReport& own, std::vector<SurvivorReport> files) {
  const auto is_own = [&own](const auto& file) { return file.store_id() == own.store_id(); };
  const bool is_alone = std::all_of(files.begin(), files.end(), is_own);
  if (is_alone) files.clear();
  const auto filed = std::find_if(files.begin(), files.end(), is_own);
  std::string obstacle;
  if (filed == files.end()) {
    if (!is_alone) obstacle = "--reports must name the report of this store too";
    files.push_back(own);
  } else if (!HasForgottenAll(own) && GenerationsOf(*filed) != GenerationsOf(own)) {
    obstacle = "this store has run since its report: stop all survivors, and inspect them again";
  }
  lags_ = !HasForgottenAll(own) && std::any_of(files.begin(), files.end(), [this](const auto& one) {
    return HasForgottenAll(one);
  });
  const uint32_t version = store_->manifest().cluster_version();
  absl::StatusOr<range::LossPlan> plan = range::PlanLostRanges(files, lost_, version);
  if (!plan.ok()) return plan.status();
  if (std::any_of(plan->ranges.begin(), plan->ranges.end(),
                  [](const range::NewRange& made) { return made.lacks_leased_keys; })) {
    if (is_alone) {
      const absl::StatusOr<SurvivorReport> thorough = store_->Survey(/*with_leased_keys=*/true);
      if (!thorough.ok()) return thorough.status();
      files[0].set_lists_leased_keys(true);
      *files[0].mutable_leased_keys() = thorough->leased_keys();
      plan = range::PlanLostRanges(files, lost_, version);
      if (!plan.ok()) return plan.status();
    } else if (obstacle.empty()) {
      obstacle = "client leases are lost: inspect all survivors again, without --quick";
    }
  }
  plan_ = *std::move(plan);
  if (plan_.obstacle.empty() && !plan_.ranges.empty()) plan_.obstacle = obstacle;
  return absl::OkStatus();
}

absl::Status LossRecovery::Check() const {
  return plan_.obstacle.empty() ? absl::OkStatus() : absl::FailedPreconditionError(plan_.obstacle);
}

bool LossRecovery::WasDone() const { return !ReadLoss().ranges().empty(); }

void LossRecovery::Show(std::ostream* out) const {
  for (const range::NewRange& made : plan_.ranges) {
    const range::RangeDescriptor& range = made.lost.range();
    *out << "range " << range.range_id() << " HAS LOST ALL ITS REPLICAS";
    if (plan_.obstacle.empty()) {
      *out << ": it begins anew, empty, on store " << range.replicas(0).store_id();
    }
    if (made.lost.collection().empty()) {
      *out << "\n  its collection was dropped, so no key is gone\n";
      continue;
    }
    *out << "\n  gone: collection " << made.lost.collection() << ", from "
         << LostBoundText(range, range.start_key(), "its start") << " to "
         << LostBoundText(range, range.end_key(), "its end") << "\n";
  }
}

LossReport LossRecovery::ReadLoss() const {
  LossReport empty;
  empty.set_cluster_id(store_->manifest().cluster_id());
  for (const consensus::StoreId store : lost_) empty.add_lost_store_ids(store.value());
  std::stringstream text;
  text << std::ifstream(absl::StrCat(node_dir_, "/", kLossFileName)).rdbuf();
  LossReport found;
  const bool same = google::protobuf::util::JsonStringToMessage(text.str(), &found).ok() &&
                    std::equal(found.lost_store_ids().begin(), found.lost_store_ids().end(),
                               empty.lost_store_ids().begin(), empty.lost_store_ids().end());
  return same ? found : empty;
}

// An earlier run may have made some of the ranges, which are then missing from this plan.
absl::Status LossRecovery::WriteLoss() const {
  LossReport loss = ReadLoss();
  std::map<std::string, LostRange> by_start;
  for (const LostRange& lost : loss.ranges()) by_start[lost.range().start_key()] = lost;
  for (const range::NewRange& made : plan_.ranges) {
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

absl::Status LossRecovery::CarryOut(std::ostream* out) {
  if (absl::Status status = Check(); !status.ok() || plan_.ranges.empty()) return status;
  if (absl::Status status = WriteLoss(); !status.ok()) return status;
  for (const range::NewRange& made : plan_.ranges) {
    const range::RangeDescriptor& range = made.lost.range();
    if (range.replicas(0).store_id() != store_->manifest().store_id()) continue;
    const std::string text =
        absl::StrCat("range ", range.range_id(), " had no replica left, and is made anew here");
    absl::Status status = store_->MakeAnew(made);
    if (status.ok()) status = AuditFile(storage_dir_).Append(ReadClocks().wall_us, text);
    if (!status.ok()) return status;
    *out << text << "\n";
  }
  return absl::OkStatus();
}

void LossRecovery::AdviseRestore(std::ostream* out) const {
  if (plan_.ranges.empty()) return;
  *out << "\nOnce the cluster serves, fill the lost keys from a backup, before programs write "
          "them:\n    rasputin restore BACKUP --lost "
       << node_dir_ << "/" << kLossFileName << "\n";
}

}  // namespace rasputin::server

// Rebuilds a collection of objects; see rebuild.h.
//
// An object comes from the backup if its head is lost, or if it is *hollow*, which means that its
// head has survived without all of its pieces.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/archive/threads.h"
#include "client/cli/backup/holes.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/rebuild.h"
#include "client/status.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::client::backup {
namespace {

// A thread reads this much of an object before it waits for its turn to pass it on.
constexpr uint64_t kObjectReadAheadBytes = 4 << 20;
constexpr size_t kObjectsListedTogether = 1000;

bool LacksChunk(const absl::Status& status) {
  return absl::IsDataLoss(status) || ReasonOf(status) == v1::ERROR_REASON_OBJECT_GONE;
}

class ObjectRebuild final : public Rebuild {
 public:
  explicit ObjectRebuild(RebuildPass pass) : pass_(std::move(pass)) {}

  absl::Status AddSaved(Record* record, const TakeRecord& take) override {
    if (absl::Status status = FindHollow(); !status.ok()) return status;
    const auto hollow = hollow_.find(record->key());
    if (hollow == hollow_.end()) return IsHeadLost(record->key()) ? take(record) : absl::OkStatus();
    if (record->position() != kObjectBytesPosition) {
      object::v1::ObjectInfo info;
      if (!record->deleted() && !info.ParseFromString(record->value()))
        return MalformedRecordError();
      hollow->second.saved = info.version();
    }
    return take(record);
  }

  absl::Status AddSurvivors(const TakeRecord& take) override {
    absl::Status status = FindHollow();
    for (const auto& [name, versions] : hollow_) Report(name, versions);
    if (!status.ok() || !pass_.copies()) return status;
    std::vector<std::string> names;
    const auto copy_listed = [&] {
      status = InParallel(names.size(), kSurvivorReaders,
                          [&](size_t i) { return Copy(names[i], take); });
      names.clear();
      return status.ok();
    };
    object::v1::ListRequest request;
    request.set_collection(pass_.source);
    status.Update(pass_.cluster->objects.List(request, [&](const object::v1::ObjectInfo& info) {
      if (!hollow_.contains(info.name())) names.push_back(info.name());
      return names.size() < kObjectsListedTogether || copy_listed();
    }));
    if (status.ok()) copy_listed();
    return status;
  }

 private:
  struct Versions {
    uint64_t live = 0;
    uint64_t saved = 0;  // It is 0 if the backup lacks the object.
  };

  bool IsHeadLost(const std::string& name) const {
    return pass_.spans->Has(PrefixOfItem(name) + '\0');
  }

  absl::Status Get(const std::string& name, const Objects::Sink& sink) const {
    object::v1::GetRequest request;
    request.set_collection(pass_.source);
    request.set_name(name);
    return pass_.cluster->objects.Get(request, sink).status();
  }

  // The pieces follow the head, so a span that hollows an object begins within it.
  absl::Status FindHollow() {
    if (std::exchange(has_searched_, true)) return absl::OkStatus();
    for (const LostSpans::Span& span : pass_.spans->lost()) {
      absl::string_view start = span.start;
      const std::string name = api::Unescaped(api::TakeEscaped(&start));
      if (name.empty() || IsHeadLost(name) || hollow_.contains(name)) continue;
      object::v1::StatRequest request;
      request.set_collection(pass_.source);
      request.set_name(name);
      const auto found = pass_.cluster->objects.Stat(request);
      if (!found.ok()) return found.status();
      const absl::Status read =
          Get(name, [](const auto&, absl::string_view) { return absl::OkStatus(); });
      if (!read.ok() && !LacksChunk(read)) return read;
      if (!read.ok()) hollow_[name].live = found->info().version();
    }
    return absl::OkStatus();
  }

  void Report(const std::string& name, const Versions& versions) {
    if (versions.saved == versions.live) return;
    findings_.missing.push_back(
        absl::StrCat("the object '", absl::CEscape(name), "' of ", pass_.name, ", written at ",
                     DateOf(versions.live), ", has lost bytes that cannot be restored, so ",
                     versions.saved == 0 ? "it is gone"
                                         : "it is back at its version of " + DateOf(versions.saved),
                     "; put it again"));
  }

  // The records of two objects must not mix, so a thread keeps its turn to the end of its object.
  absl::Status Copy(const std::string& name, const TakeRecord& take) {
    std::unique_lock<std::mutex> turn(mutex_, std::defer_lock);
    std::vector<Record> records;
    const auto pass_on = [&] {
      if (!turn.owns_lock()) turn.lock();
      absl::Status status;
      for (Record& record : std::exchange(records, {})) {
        if (status.ok()) status = take(&record);
      }
      return status;
    };
    std::optional<uint64_t> live;
    uint64_t bytes_read = 0;
    absl::Status taken;
    const absl::Status read = Get(name, [&](const auto& info, absl::string_view bytes) {
      if (!std::exchange(live, info.version()).has_value()) {
        // Only an object that is surely whole may count as a row, which has no version.
        records.push_back(
            MakeRecord(name, info.size() > kObjectReadAheadBytes ? UINT64_MAX : 0, info));
        records.back().set_expires(info.expires());
      }
      if (bytes.empty()) return absl::OkStatus();
      Record& record = records.emplace_back();
      record.set_key(name);
      record.set_position(kObjectBytesPosition);
      record.set_value(bytes.data(), bytes.size());
      bytes_read += bytes.size();
      if (bytes_read > kObjectReadAheadBytes) taken = pass_on();
      return taken;
    });
    if (!taken.ok() || !LacksChunk(read)) return read.ok() ? pass_on() : read;
    // An earlier recovery has hollowed it. The hole ends what was passed on.
    Hole hole;
    hole.set_name(name);
    records = {RecordOfHole(hole, UINT64_MAX)};
    absl::Status status = pass_on();
    Report(name, {.live = live.value_or(1)});
    return status;
  }

  const RebuildPass pass_;
  bool has_searched_ = false;
  std::map<std::string, Versions> hollow_;
  std::mutex mutex_;  // It guards `take` and the findings.
};

}  // namespace

std::unique_ptr<Rebuild> NewObjectRebuild(const RebuildPass& pass) {
  return std::make_unique<ObjectRebuild>(pass);
}

}  // namespace rasputin::client::backup

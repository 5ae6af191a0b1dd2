// Rebuilds a collection of keys; see rebuild.h.
//
// Each key lies in one range, so it comes either from the backup or from the survivors.

#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "client/cli/backup/idempotency_collection.h"
#include "client/cli/backup/rebuild.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client::backup {
namespace {

class KeyRebuild final : public Rebuild {
 public:
  explicit KeyRebuild(RebuildPass pass)
      : pass_(std::move(pass)), clears_values_(pass_.name == kIdempotencyCollection) {
    if (!clears_values_) return;
    findings_.notes.emplace_back(
        "some idempotency keys since the restore point are lost, and a repeat with such a key is "
        "executed again; a repeat with any other earlier key is refused instead of answered");
  }

  absl::Status AddSaved(Record* record, const TakeRecord& take) override {
    return pass_.spans->Has(record->key()) ? Pass(record, take) : absl::OkStatus();
  }

  // The keys come in their order, as those of a base do. The restore writes them on many threads.
  absl::Status AddSurvivors(const TakeRecord& take) override {
    absl::Status status;
    for (const LostSpans::Span& span : pass_.spans->Surviving()) {
      if (!status.ok() || !pass_.copies()) break;
      kv::v1::ScanRequest scan;
      scan.set_collection(pass_.source);
      scan.set_start(span.start);
      scan.set_end(span.end);
      scan.set_each_page(true);  // The seal keeps all writers out.
      Record record;
      status.Update(pass_.cluster->client.Scan(scan, [&](const kv::v1::KeyValue& row) {
        record.Clear();  // Without a version it counts as a row, and not as a change.
        record.set_key(row.key());
        record.set_value(row.value());
        record.set_expires(row.expires());
        record.set_lease_id(row.lease_id());
        status = Pass(&record, take);
        return status.ok();
      }));
    }
    return status;
  }

 private:
  // [T-97] Nodes would take a row of the new collection as proof that its write is still there.
  absl::Status Pass(Record* record, const TakeRecord& take) const {
    if (clears_values_) record->clear_value();
    return take(record);
  }

  const RebuildPass pass_;
  const bool clears_values_;
};

}  // namespace

std::unique_ptr<Rebuild> NewKeyRebuild(const RebuildPass& pass) {
  return std::make_unique<KeyRebuild>(pass);
}

}  // namespace rasputin::client::backup

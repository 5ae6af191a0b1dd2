// See meta_settings.h.

#include "range/meta/meta_settings.h"

#include "absl/status/statusor.h"
#include "range/meta/meta_version.h"
#include "range/types/former_versions.h"

namespace rasputin::range::meta {

void WriteSetting(const type::v1::Setting& setting, kv::IndexedBatch* batch) {
  batch->Put(Row("o" + setting.name()), Serialize(setting));
}

absl::StatusOr<kv::Outcome> PutSettings(const storage::v1::PutSettings& command,
                                        kv::IndexedBatch* batch) {
  const absl::StatusOr<uint32_t> version = LoadClusterVersion(*batch);
  if (!version.ok()) return version.status();
  if (*version < former::kSettingsVersion) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   "settings need a newer cluster version: run `rasputin cluster upgrade`");
  }
  for (type::v1::Setting setting : command.settings()) {
    const auto row = Load<type::v1::Setting>(Row("o" + setting.name()), *batch);
    if (!row.ok()) return row.status();
    const type::v1::Setting old = row->value_or(type::v1::Setting());
    if (command.from_flags() && old.pinned()) continue;
    if (setting.value().empty()) setting.set_value(old.value());
    if (!setting.value().empty()) WriteSetting(setting, batch);
  }
  return Done(storage::v1::MetaResult());
}

}  // namespace rasputin::range::meta

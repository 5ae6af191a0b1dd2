// Keeps the settings of the cluster in the meta range, one row for each.
//
// It does not know what they mean. The node that sends a command checks names and values. The
// functions are deterministic.

#ifndef RASPUTIN_RANGE_META_META_SETTINGS_H_
#define RASPUTIN_RANGE_META_META_SETTINGS_H_

#include "absl/status/statusor.h"
#include "range/meta/meta_rows.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range::meta {

absl::StatusOr<kv::Outcome> PutSettings(const storage::v1::PutSettings& command,
                                        kv::IndexedBatch* batch);
void WriteSetting(const type::v1::Setting& setting, kv::IndexedBatch* batch);

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_META_SETTINGS_H_

// See meta_version.h.

#include "range/meta/meta_version.h"

#include <optional>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "range/meta/meta_rows.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"

namespace rasputin::range::meta {

namespace {

std::string VersionRow() { return Row("f"); }

absl::StatusOr<uint32_t> Decode(const absl::StatusOr<std::optional<std::string>>& row) {
  if (!row.ok()) return row.status();
  if (!row->has_value()) return kFirstClusterVersion;
  const auto version = static_cast<uint32_t>(DecodeNumber(**row));
  if (version == 0) return absl::DataLossError("meta range: the cluster version is damaged");
  return version;
}

}  // namespace

absl::StatusOr<uint32_t> LoadClusterVersion(const kv::IndexedBatch& batch) {
  return Decode(batch.Get(VersionRow()));
}

absl::StatusOr<uint32_t> LoadClusterVersion(const kv::Engine& engine) {
  return Decode(engine.Get(VersionRow()));
}

void WriteClusterVersion(uint32_t version, kv::IndexedBatch* batch) {
  if (version > kFirstClusterVersion) batch->Put(VersionRow(), CollectionPrefix(version));
}

absl::StatusOr<kv::Outcome> RaiseVersion(const storage::v1::RaiseVersion& command,
                                         kv::IndexedBatch* batch) {
  const absl::StatusOr<uint32_t> version = LoadClusterVersion(*batch);
  if (!version.ok()) return version.status();
  if (command.version() <= *version) return Done(storage::v1::MetaResult());
  // A store with an older program may have joined since the sender read the list. Its replica
  // refuses this command, so all others must.
  const std::set<uint64_t> prepared(command.prepared_store_ids().begin(),
                                    command.prepared_store_ids().end());
  std::optional<uint64_t> unprepared;
  const std::string prefix = Row("s");
  const absl::Status read =
      batch->ForEach(prefix, EndOfKind('s'), [&](absl::string_view key, absl::string_view) {
        const uint64_t store = DecodeNumber(key.substr(prefix.size()));
        if (prepared.count(store) == 0) unprepared = store;
      });
  if (!read.ok()) return read;
  if (unprepared.has_value()) {
    return Refusal(
        kv::OutcomeCode::kFailedPrecondition,
        absl::StrCat("store ", *unprepared, " has joined meanwhile: repeat the command"));
  }
  if (command.version() > kNewestClusterVersion) {
    return absl::FailedPreconditionError(
        absl::StrCat("the cluster has version ", command.version(), "; this program knows up to ",
                     kNewestClusterVersion, ": start a newer one"));
  }
  WriteClusterVersion(command.version(), batch);
  return Done(storage::v1::MetaResult());
}

}  // namespace rasputin::range::meta

// See archive.h.

#include "client/cli/archive/archive.h"

#include <optional>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "client/cli/archive/record.h"

namespace rasputin::client::backup {

absl::Status Archive::Insist(const std::function<absl::Status()>& attempt) {
  using Clock = std::chrono::steady_clock;
  const Clock::time_point until =
      Clock::now() + (has_answered_ ? options_.patience : options_.first_patience);
  absl::Status status = attempt();
  const auto goes_on = [&] {
    return absl::IsUnavailable(status) && !options_.should_stop() && !impatient_.cancelled() &&
           Clock::now() < until;
  };
  if (goes_on()) {
    if (waiting_++ == 0) options_.on_outage(status);
    while (goes_on() && !impatient_.Await(Clock::now() + std::chrono::seconds(1)))
      status = attempt();
    if (--waiting_ == 0 && !absl::IsUnavailable(status)) options_.on_outage(absl::OkStatus());
  }
  // Callers take UNAVAILABLE for a fault of the cluster, and would try again.
  if (absl::IsUnavailable(status))
    return api::Restated(status, absl::StatusCode::kFailedPrecondition, status.message());
  has_answered_ = true;
  return status;
}

absl::Status Archive::Put(const std::string& name, absl::string_view content) {
  const std::string bytes = codec().Encode(name, content);
  return Insist([&] { return storage_->Write(name, bytes); });
}

absl::StatusOr<std::string> Archive::Get(const std::string& name) {
  absl::StatusOr<std::string> bytes = ReadBytes(name);
  if (absl::IsNotFound(bytes.status())) return DamageError(PathOf(name), "is missing");
  if (!bytes.ok()) return bytes;
  std::optional<std::string> content = codec().Decode(name, *std::move(bytes));
  if (!content.has_value()) return DamageError(PathOf(name), "was changed or cut short");
  return *std::move(content);
}

absl::Status Archive::Lock() {
  return Insist([&] { return storage_->Lock(); });
}

absl::StatusOr<std::vector<std::string>> Archive::List(const std::string& prefix) {
  absl::StatusOr<std::vector<std::string>> names;
  const absl::Status status = Insist([&] { return (names = storage_->List(prefix)).status(); });
  if (!status.ok()) return status;
  return names;
}

absl::StatusOr<std::string> Archive::ReadBytes(const std::string& name, uint64_t offset,
                                               uint64_t bytes_max) {
  absl::StatusOr<std::string> bytes;
  const absl::Status status =
      Insist([&] { return (bytes = storage_->Read(name, offset, bytes_max)).status(); });
  if (!status.ok()) return status;
  return bytes;
}

absl::StatusOr<std::optional<std::string>> Archive::ReadIfThere(const std::string& name) {
  absl::StatusOr<std::string> bytes = ReadBytes(name);
  if (bytes.ok()) return std::optional(*std::move(bytes));
  if (absl::IsNotFound(bytes.status())) return std::optional<std::string>();
  return bytes.status();
}

absl::Status Archive::Swap(const std::string& name, const std::optional<std::string>& expected,
                           absl::string_view bytes) {
  const absl::Status status = Insist([&] { return storage_->Swap(name, expected, bytes); });
  return absl::IsAlreadyExists(status) ? TakenOverError(*this) : status;
}

absl::Status Archive::Remove(const std::vector<std::string>& names) {
  return names.empty() ? absl::OkStatus() : Insist([&] { return storage_->Remove(names); });
}

absl::Status TakenOverError(const Archive& archive) {
  return absl::FailedPreconditionError(
      absl::Utf8SafeCEscape(archive.storage()->location()) +
      " was taken over by another backup; let only one backup write there");
}

absl::Status WithLastGoodCheckpoint(const absl::Status& status, uint64_t checkpoint) {
  if (!absl::IsDataLoss(status)) return status;
  return absl::DataLossError(
      absl::StrCat(status.message(), ", or restore with --at ", CheckpointText(checkpoint)));
}

}  // namespace rasputin::client::backup

// See shared_record.h.

#include "client/cli/kubernetes/shared_record.h"

#include "absl/strings/str_cat.h"

namespace rasputin::client::kubernetes {
namespace {

constexpr char kRecordVersionPath[] = "/metadata/resourceVersion";
// Pods that start together change an object only a few times.
constexpr int kRecordPatchesMax = 5;

}  // namespace

absl::Status SharedRecord::Patch(nlohmann::json patch) {
  const std::optional<std::string> version = TextAt(kRecordVersionPath);
  if (!version.has_value()) return absl::InternalError("the " + kind_ + " was not read");
  patch["metadata"]["resourceVersion"] = *version;
  return Ask(patch.dump());
}

absl::Status SharedRecord::SetOnce(const std::string& key, const std::string& value) {
  for (int patches = 1; !Value(key).has_value(); ++patches) {
    if (patches > kRecordPatchesMax) return absl::UnavailableError("it takes no change");
    absl::Status status = Patch({{"data", {{key, value}}}});
    if (has_lost_race_) status = Read();
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

std::optional<std::string> SharedRecord::Value(const std::string& key) const {
  const std::optional<std::string> text = TextAt("/data/" + key);
  return text.value_or("").empty() ? std::nullopt : text;
}

std::optional<std::string> SharedRecord::TextAt(const std::string& path) const {
  const nlohmann::json::json_pointer pointer(path);
  if (!record_.contains(pointer) || !record_[pointer].is_string()) return std::nullopt;
  return record_[pointer].get<std::string>();
}

absl::Status SharedRecord::Ask(const std::string& merge_patch) {
  record_ = nullptr;
  const absl::StatusOr<storage::HttpAnswer> answer = ask_(merge_patch);
  has_lost_race_ = answer.ok() && answer->status == 409;
  if (!answer.ok()) return answer.status();
  if (answer->status == 400 || answer->status == 422) {
    return absl::FailedPreconditionError(
        absl::StrCat("it answers ", answer->status,
                     "; let the rules of admission allow changes of the ", kind_));
  }
  if (answer->status == 401 || answer->status == 403 || answer->status == 404) {
    return absl::FailedPreconditionError(
        absl::StrCat("it answers ", answer->status, "; apply the ", kind_,
                     ", and a Role that allows `get` and `patch` on it"));
  }
  if (answer->status != 200)
    return absl::UnavailableError(absl::StrCat("it answers ", answer->status));
  record_ = nlohmann::json::parse(answer->body, nullptr, /*allow_exceptions=*/false);
  if (!TextAt(kRecordVersionPath).has_value() ||
      !(record_["data"].is_null() || record_["data"].is_object())) {
    return absl::UnavailableError("its answer is no " + kind_);
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client::kubernetes

// See crash_files.h.

#include "server/os/disk/crash_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <sstream>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "range/types/file_checksum.h"

namespace rasputin::server {
namespace {

constexpr char kApplyingFile[] = "APPLYING";
constexpr char kCrashesFile[] = "CRASHES";

}  // namespace

CrashFiles::CrashFiles(consensus::log::SegmentDirectory* log, const std::string& path,
                       std::string setting)
    : log_(log),
      applying_path_(absl::StrCat(path, "/", kApplyingFile)),
      setting_(std::move(setting)) {
  Load();
  const std::string applying = log_->ReadFile(kApplyingFile).value_or("");
  std::array<uint64_t, 2> name{};
  if (applying.size() == sizeof name) std::memcpy(name.data(), applying.data(), sizeof name);
  if (name[0] == 0) return;
  WriteApplying(0, 0);
  ++records_[{name[0], name[1]}].crashes;
  Save().IgnoreError();
}

CrashFiles::~CrashFiles() {
  if (applying_file_ >= 0) close(applying_file_);
}

void CrashFiles::Load() {
  const std::string content = log_->ReadFile(kCrashesFile).value_or("");
  const std::string lines(absl::ClippedSubstr(content, range::kFileChecksumBytes));
  if (!absl::StartsWith(content, range::FileChecksum(lines))) return;
  std::istringstream file(lines);
  std::string setting;
  file >> setting;
  EntryName name;
  Record record;
  while (file >> name.first >> name.second >> record.crashes >> record.halted >> record.skipped) {
    if (setting != setting_) record.crashes = 0;
    if (record.crashes > 0 || record.halted) records_[name] = record;
  }
}

absl::Status CrashFiles::Save() {
  std::string file = setting_ + "\n";
  for (const auto& [name, record] : records_) {
    absl::StrAppend(&file, name.first, " ", name.second, " ", record.crashes, " ",
                    record.halted ? 1 : 0, " ", record.skipped ? 1 : 0, "\n");
  }
  return log_->ReplaceFile(kCrashesFile, range::FileChecksum(file) + file);
}

absl::Status CrashFiles::Skip(consensus::RangeId range, consensus::Index index) {
  const auto found = records_.find({range.value(), index.value()});
  if (found == records_.end() || !found->second.halted) {
    return absl::NotFoundError("no replica of this store has halted before that entry");
  }
  if (found->second.skipped) return absl::AlreadyExistsError("the entry is skipped already");
  found->second.skipped = true;
  absl::Status saved = Save();
  found->second.skipped = saved.ok();
  return saved;
}

void CrashFiles::WriteApplying(uint64_t range, uint64_t index) {
  if (applying_file_ < 0)
    applying_file_ = open(applying_path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  const std::array<uint64_t, 2> name = {range, index};
  if (pwrite(applying_file_, name.data(), sizeof name, 0) > 0) is_applying_ = range != 0;
}

void CrashFiles::Enter(consensus::RangeId range, consensus::Index index) {
  WriteApplying(range.value(), index.value());
}

void CrashFiles::Leave() {
  if (is_applying_) WriteApplying(0, 0);
}

void CrashFiles::OnHalt(consensus::RangeId range, consensus::Index index) {
  if (!std::exchange(records_[{range.value(), index.value()}].halted, true)) Save().IgnoreError();
}

CrashFiles::Advice CrashFiles::Judge(consensus::RangeId range, consensus::Index index) const {
  const auto found = records_.find({range.value(), index.value()});
  if (found == records_.end()) return Advice::kApply;
  if (found->second.skipped) return Advice::kSkip;
  return found->second.crashes >= kCrashesMax ? Advice::kHalt : Advice::kApply;
}

bool CrashFiles::Suspects(consensus::RangeId range, consensus::Index after) const {
  const auto found = records_.upper_bound({range.value(), after.value()});
  return found != records_.end() && found->first.first == range.value();
}

}  // namespace rasputin::server

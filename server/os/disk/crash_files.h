// Remembers in two files of the log's folder at which entries the process has ended.
//
// APPLYING names the entry that is being applied. It is never synced, since the page cache outlives
// a process. The next start moves that name to CRASHES, which has a line for each such entry. If
// either file cannot be read or written, the store works as if there had been no crash. The class
// is not thread-safe.

#ifndef RASPUTIN_SERVER_OS_DISK_CRASH_FILES_H_
#define RASPUTIN_SERVER_OS_DISK_CRASH_FILES_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "consensus/log/segment_file.h"
#include "range/types/halt.h"

namespace rasputin::server {

class CrashFiles final : public range::CrashJournal {
 public:
  // A kill may hit an innocent entry, but hardly the same one this often.
  static constexpr int kCrashesMax = 3;

  // `log` is the folder at `path`, and must outlive the object. Crashes count only as long as
  // `setting` stays the same, which is one word that names the program and its memory.
  CrashFiles(consensus::log::SegmentDirectory* log, const std::string& path, std::string setting);
  ~CrashFiles() override;

  // Has the entry skipped for good. Returns NOT_FOUND unless a replica has halted before it, and
  // ALREADY_EXISTS if it is skipped already.
  absl::Status Skip(consensus::RangeId range, consensus::Index index);

  void Enter(consensus::RangeId range, consensus::Index index) override;
  void Leave() override;
  void OnHalt(consensus::RangeId range, consensus::Index index) override;
  Advice Judge(consensus::RangeId range, consensus::Index index) const override;
  bool Suspects(consensus::RangeId range, consensus::Index after) const override;

 private:
  using EntryName = std::pair<uint64_t, uint64_t>;  // These are the range and the index.
  struct Record {
    int crashes = 0;
    bool halted = false;
    bool skipped = false;
  };

  void Load();
  absl::Status Save();
  void WriteApplying(uint64_t range, uint64_t index);

  consensus::log::SegmentDirectory* const log_;
  const std::string applying_path_;
  const std::string setting_;
  std::map<EntryName, Record> records_;
  int applying_file_ = -1;
  bool is_applying_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_DISK_CRASH_FILES_H_

// See clock_record.h.

#include "server/node/membership/clock_record.h"

#include <glog/logging.h>

#include <chrono>
#include <fstream>
#include <sstream>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/civil_time.h"
#include "absl/time/time.h"
#include "range/types/file_checksum.h"

namespace rasputin::server {
namespace {

constexpr char kClockFile[] = "CLOCK";
// The first record comes soon, because the peers may have corrected the time of the start.
constexpr std::chrono::seconds kFirstRecordAfter(10);
constexpr std::chrono::seconds kRecordInterval(300);

// Returns 0 if there is no usable record.
int64_t ParseRecordedTime(const std::string& content) {
  if (content.size() <= range::kFileChecksumBytes) return 0;
  const std::string digits = content.substr(range::kFileChecksumBytes);
  int64_t time_us = 0;
  const bool sound =
      absl::StartsWith(content, range::FileChecksum(digits)) && absl::SimpleAtoi(digits, &time_us);
  return sound ? time_us : 0;
}

// [T-80] A store that a node gains would otherwise believe a date that its siblings doubt.
int64_t LoadRecordedTime(consensus::log::SegmentDirectory* log, const StorePlace& place) {
  const int64_t own_us = ParseRecordedTime(log->ReadFile(kClockFile).value_or(""));
  if (own_us != 0 || place.number <= 1) return own_us;
  std::ostringstream content;
  content << std::ifstream(absl::StrCat(place.node_dir, "/log/", kClockFile)).rdbuf();
  return ParseRecordedTime(content.str());
}

std::string MinuteText(int64_t time_us) {
  return absl::FormatTime("%Y-%m-%d %H:%M UTC", absl::FromUnixMicros(time_us), absl::UTCTimeZone());
}

}  // namespace

// The operator may be in any time zone.
bool ClockRecord::IsDateConfirmed(int64_t wall_us) const {
  absl::CivilDay day;
  if (!absl::ParseCivilTime(flags_.confirm_date, &day)) return false;
  const absl::Duration after =
      absl::FromUnixMicros(wall_us) - absl::FromCivil(day, absl::UTCTimeZone());
  return after >= absl::Hours(-14) && after < absl::Hours(24 + 12);
}

range::StoreOptions ClockRecord::Open(range::StoreOptions options, int64_t wall_us,
                                      consensus::log::SegmentDirectory* log) {
  log_ = log;
  const bool confirmed = IsDateConfirmed(wall_us);
  LOG_IF(WARNING, !confirmed && !flags_.confirm_date.empty())
      << "The flag --confirm-date=" << flags_.confirm_date
      << " does nothing, because the clock shows " << MinuteText(wall_us)
      << ". Set the clock, or remove the flag. event=clock-not-confirmed";
  recorded_us_ = confirmed ? 0 : LoadRecordedTime(log, flags_.place);
  const auto downtime_max_us = static_cast<int64_t>(flags_.downtime_max_seconds) * 1'000'000;
  if (recorded_us_ != 0 && wall_us - recorded_us_ > downtime_max_us) {
    options.clock_start_us = recorded_us_;
    LOG(WARNING) << "The clock shows " << MinuteText(wall_us) << ", but the store last ran at "
                 << MinuteText(recorded_us_)
                 << ". Expiry and retention go on from then until most nodes confirm the clock. "
                    "On a single node, "
                    "set the clock and restart, with --confirm-date=YYYY-MM-DD if the clock was "
                    "right. event=clock-jumped";
  }
  if (flags_.rewind_versions) {
    options.rewinds_versions = confirmed;
    LOG(WARNING) << (options.rewinds_versions
                         ? "Ranges whose versions lie in the future are taken back to the present. "
                           "Restart without --rewind-versions when `rasputin doctor` names none."
                         : "The flag --rewind-versions does nothing without today's date "
                           "in --confirm-date.")
                 << " event=rewind-asked";
  }
  Record(options.clock_start_us == 0 ? wall_us : options.clock_start_us);
  return options;
}

void ClockRecord::Start() {
  scheduler_->AddAfter(std::exchange(started_, true) ? kRecordInterval : kFirstRecordAfter, [this] {
    if (scheduler_->shutting_down()) return;
    Record(store_time_us_());
    Start();
  });
}

// A clock that is far behind is not recorded, or setting it right would look like a jump.
void ClockRecord::Record(int64_t time_us) {
  const auto downtime_max_us = static_cast<int64_t>(flags_.downtime_max_seconds) * 1'000'000;
  if (time_us <= 0 || time_us < recorded_us_ - downtime_max_us) return;
  const std::string digits = absl::StrCat(time_us);
  if (log_->ReplaceFile(kClockFile, absl::StrCat(range::FileChecksum(digits), digits)).ok())
    recorded_us_ = time_us;
}

}  // namespace rasputin::server

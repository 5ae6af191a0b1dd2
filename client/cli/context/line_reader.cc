// See line_reader.h.

#include "client/cli/context/line_reader.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace rasputin::client {
namespace {

constexpr size_t kLimitsPassedOverMax = 4;
constexpr absl::string_view kMarkInUtf8 = "\xEF\xBB\xBF";

}  // namespace

void LineReader::PreferLineFeeds() {
  for (size_t seen = 0; splits_at_cr_ && seen <= bytes_max_;) {
    const absl::string_view ahead = text_->Ahead(seen + 1);
    if (ahead.size() == seen) return;
    splits_at_cr_ = ahead.find('\n', seen) > bytes_max_;
    seen = ahead.size();
  }
}

bool LineReader::Next(std::string* line) {
  line->clear();
  if (too_long_ && !endless_) endless_ = !ReadToEnd(kLimitsPassedOverMax * bytes_max_, nullptr);
  if (endless_) return false;
  gap_ = end_;
  if (end_ == "\r" && text_->Peek() == '\n') gap_ += static_cast<char>(text_->Get());
  too_long_ = !ReadToEnd(bytes_max_, line);
  if (absl::StartsWith(*line, kMarkInUtf8)) {
    line->erase(0, kMarkInUtf8.size());
    gap_.append(kMarkInUtf8.data(), kMarkInUtf8.size());
  }
  if (!too_long_ && end_.empty() && (line->empty() || *line == "\x1A" || text_->failed())) {
    line->clear();
    return false;
  }
  if (!too_long_ && absl::EndsWith(*line, "\r")) {
    line->pop_back();
    end_.insert(0, "\r");
  }
  ++number_;
  return true;
}

bool LineReader::ReadToEnd(size_t bytes_max, std::string* line) {
  end_.clear();
  size_t room = bytes_max;
  for (absl::string_view ahead = text_->Ahead(); !ahead.empty(); ahead = text_->Ahead()) {
    const auto is_end = [this](char byte) {
      return byte == '\n' || (byte == '\r' && splits_at_cr_);
    };
    const auto length =
        static_cast<size_t>(std::find_if(ahead.begin(), ahead.end(), is_end) - ahead.begin());
    const size_t taken = std::min(length, room);
    if (line != nullptr) line->append(ahead.data(), taken);
    text_->Skip(taken);
    room -= taken;
    if (taken < length) return false;
    if (length < ahead.size()) {
      end_ = static_cast<char>(text_->Get());
      break;
    }
  }
  return true;
}

}  // namespace rasputin::client

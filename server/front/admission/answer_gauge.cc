// See answer_gauge.h.

#include "server/front/admission/answer_gauge.h"

#include <glog/logging.h>

#include <mutex>
#include <utility>

#include "absl/strings/string_view.h"

namespace rasputin::server {

using consensus::Instant;

// The gauge shares this list with the tokens, which may outlive it.
struct AnswerGauge::ReleasedIds {
  std::mutex mutex;
  std::vector<uint64_t> ids;
};

// All chunks of an answer share one token. Its destruction reports the answer as released.
class AnswerGauge::Token {
 public:
  Token(std::shared_ptr<ReleasedIds> released, uint64_t id)
      : released_(std::move(released)), id_(id) {}
  ~Token() {
    const std::lock_guard<std::mutex> lock(released_->mutex);
    released_->ids.push_back(id_);
  }
  Token(const Token&) = delete;
  Token& operator=(const Token&) = delete;

 private:
  const std::shared_ptr<ReleasedIds> released_;
  const uint64_t id_;
};

AnswerGauge::AnswerGauge() : released_(std::make_shared<ReleasedIds>()) {}
AnswerGauge::~AnswerGauge() = default;

absl::Cord AnswerGauge::Watch(Instant now, uint64_t id, const absl::Cord& answer) {
  CHECK(counted_.insert(id).second) << "id " << id << " counts already";
  expiries_.emplace_back(now + kWatchDurationMax, id);
  const auto token = std::make_shared<Token>(released_, id);
  absl::Cord watched;
  size_t offset = 0;
  for (const absl::string_view chunk : answer.Chunks()) {
    absl::Cord part = answer.Subcord(offset, chunk.size());
    offset += chunk.size();
    const auto bytes = part.TryFlat();
    CHECK(bytes.has_value()) << "a chunk is in one piece";
    if (bytes->data() != chunk.data()) {  // The chunk is small, so Subcord has copied it.
      watched.Append(part);
      continue;
    }
    watched.Append(absl::MakeCordFromExternal(chunk, [held = std::move(part), token] {}));
  }
  return watched;
}

std::vector<uint64_t> AnswerGauge::TakeFinished(Instant now) {
  std::vector<uint64_t> released;
  {
    const std::lock_guard<std::mutex> lock(released_->mutex);
    released.swap(released_->ids);
  }
  std::vector<uint64_t> finished;
  for (const uint64_t id : released) {
    if (counted_.erase(id) != 0) finished.push_back(id);
  }
  while (!expiries_.empty()) {
    const auto [expiry, id] = expiries_.front();
    const bool counts = counted_.count(id) != 0;
    if (counts && expiry > now) break;
    if (counts) finished.push_back(id);
    counted_.erase(id);
    expiries_.pop_front();
  }
  return finished;
}

Instant AnswerGauge::due() const {
  return counted_.empty() ? Instant::max() : expiries_.front().first;
}

}  // namespace rasputin::server

// See interval_reader.h.

#include "server/front/changes/interval_reader.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using kv::ChangePosition;
using kv::EncodedChange;
using range::Outcome;
using std::chrono::milliseconds;

// The reads of all pieces ask for this much together, and each for at least kReadBytesMin.
constexpr uint64_t kReadBytes = 4 << 20;
constexpr uint64_t kReadBytesMin = 4 << 10;
// Only large values and versions make the changes that wait for other ranges exceed this.
constexpr uint64_t kWaitingBytesMax = 64 << 20;
// [T-21] These limit how often a range is closed while a change waits for it, and while none does.
constexpr Duration kClosePauseMin = milliseconds(20);
constexpr Duration kClosePausePerRange = milliseconds(1);
constexpr Duration kIdlePausePerRange = milliseconds(20);
// A close asks for at most 500 ms ahead of the clock, because a leader refuses far more [T-2].
constexpr uint64_t kCloseAheadMax = uint64_t{500} << 16;

}  // namespace

IntervalReader::IntervalReader(const ChangeContext& context, const CollectionInterval& interval,
                               kv::ChangeParts parts, Order order, const ChangePosition& from,
                               std::function<void()> wake)
    : ChangeContext(context),
      collection_(interval.collection),
      parts_(parts),
      order_(order),
      wake_(std::move(wake)) {
  Piece& whole = pieces_[interval.start];
  whole.end = interval.end;
  whole.next = from;
  ++counters().feeds;
}

IntervalReader::~IntervalReader() {
  counters().bytes -= bytes_;
  --counters().feeds;
}

const IntervalReader::Piece& IntervalReader::Lowest() const {
  const auto before = [](const auto& a, const auto& b) {
    return a.second.position() < b.second.position();
  };
  return std::min_element(pieces_.begin(), pieces_.end(), before)->second;
}

bool IntervalReader::IsBehind() const {
  const Piece& lowest = Lowest();
  return !lowest.changes.empty() || lowest.shed || lowest.more;
}

EncodedChange IntervalReader::Pop(Piece* piece) {
  EncodedChange change = std::move(piece->changes.front());
  piece->changes.pop_front();
  bytes_ -= change.MemoryBytes();
  counters().bytes -= change.MemoryBytes();
  return change;
}

std::vector<EncodedChange> IntervalReader::TakeInOrder() {
  std::vector<EncodedChange> taken;
  if (bytes_ == 0) return taken;
  const ChangePosition* complete = &pieces_.begin()->second.next;
  for (const auto& [start, piece] : pieces_) {
    if (piece.next < *complete) complete = &piece.next;
  }
  for (auto& [start, piece] : pieces_) {
    while (piece.position() < *complete) taken.push_back(Pop(&piece));
  }
  if (spans_ranges()) {
    std::sort(taken.begin(), taken.end(),
              [](const auto& a, const auto& b) { return a.position < b.position; });
  }
  return taken;
}

std::vector<EncodedChange> IntervalReader::TakeByKey(uint64_t bytes_max) {
  std::vector<Piece*> oldest_first;
  for (auto& [start, piece] : pieces_) {
    if (!piece.changes.empty()) oldest_first.push_back(&piece);
  }
  std::sort(oldest_first.begin(), oldest_first.end(),
            [](const Piece* a, const Piece* b) { return a->position() < b->position(); });
  std::vector<EncodedChange> taken;
  uint64_t bytes = 0;
  for (Piece* piece : oldest_first) {
    while (!piece->changes.empty()) {
      bytes += piece->changes.front().bytes.size();
      if (bytes > bytes_max && !taken.empty()) return taken;
      taken.push_back(Pop(piece));
    }
  }
  return taken;
}

void IntervalReader::Shed(bool always) {
  if (!always && bytes_ <= kWaitingBytesMax && !IsMemoryFull()) return;
  for (auto& [start, piece] : pieces_) {
    if (piece.changes.empty()) continue;
    piece.next = piece.position();
    piece.shed = true;
    while (!piece.changes.empty()) Pop(&piece);
  }
}

void IntervalReader::Read() {
  if (failure_.has_value()) return;
  auto shed = pieces_.end();
  for (auto at = pieces_.begin(); at != pieces_.end(); ++at) {
    Piece& piece = at->second;
    if (piece.shed) {
      if (shed == pieces_.end() || piece.next < shed->second.next) shed = at;
    } else if (piece.read == 0 && piece.changes.empty()) {
      Send(at->first, &piece);
    }
  }
  // What was shed comes back piece by piece, and only when it can be taken.
  if (shed != pieces_.end() && (order_ == Order::kByKey || shed->second.next == Position())) {
    shed->second.shed = false;
    Send(shed->first, &shed->second);
  }
  CloseSilent();
}

Duration IntervalReader::NextExtraWait() const {
  const SubscriptionCounters& node = counters();
  return std::min(ExtraWait(node.feeds + pieces_.size(), node.reads), protection_duration() / 16);
}

void IntervalReader::Send(const std::string& start, Piece* piece) {
  // A follower cannot know that it lags, so the leader is asked now and then. A catch-up stays
  // with its replica, which has searched the history for it.
  if (!piece->more) {
    piece->at_leader =
        scheduler_->now().boot >= piece->leader_due || scheduler_->now().boot < piece->follower_due;
  }
  const uint64_t share = IsMemoryFull() ? 0 : kReadBytes / pieces_.size();
  storage::v1::ChangesRead read;
  read.set_start(start);
  read.set_end(piece->end);
  read.set_from_version(piece->next.version);
  read.set_from_key(piece->next.key);
  read.set_bytes_wanted(std::min(std::max(share, kReadBytesMin), options().response_bytes));
  read.set_keys_only(parts_.keys_only);
  read.set_previous(parts_.previous);
  read.set_wants_marks(order_ == Order::kByVersion && spans_ranges());
  read.set_leader_only(piece->at_leader);
  const Duration extra = NextExtraWait();
  read.set_wait_us((range::kWaitMax + extra) / std::chrono::microseconds(1));

  RangeCall call;
  call.operation = kv::Operation::kChanges;
  call.body = absl::Cord(read.SerializeAsString());
  call.first_key = api::FullKey(collection_, start);
  call.repeatable = true;
  call.any_replica = !piece->at_leader;
  call.wants_descriptor = spans_ranges();
  call.extra_wait = extra;
  call.deadline = scheduler_->now().boot + range::kWaitMax + extra + 2 * options_->attempt_wait;
  piece->read = next_read_++;
  ++counters().reads;
  // Dispatcher::Ask would keep two kilobytes more for each waiting piece.
  const Promise<RangeAnswer> answer(scheduler_);
  dispatcher_->Send(scheduler_->now(), std::move(call), answer);
  tasks_.Spawn(Receive(start, piece->read, answer.Get()));
}

Task<> IntervalReader::Receive(std::string start, uint64_t read, Task<RangeAnswer> sent) {
  auto answer = DecodeAnswer<storage::v1::ChangesResult>(co_await sent);
  auto at = FindReading(start, read);
  if (at == pieces_.end()) co_return;
  if (answer.ok()) {
    OnAnswer(at, &answer);
    wake_();
    co_return;
  }
  OnFailure(&at->second, std::move(answer));
  wake_();
  if (failure_.has_value()) co_return;
  co_await scheduler_->Sleep(RetryPause(NextExtraWait()));
  at = FindReading(start, read);
  if (at != pieces_.end()) at->second.read = 0;
  wake_();
}

IntervalReader::Pieces::iterator IntervalReader::FindReading(const std::string& start,
                                                             uint64_t read) {
  const auto at = pieces_.find(start);
  return at != pieces_.end() && at->second.read == read ? at : pieces_.end();
}

void IntervalReader::OnAnswer(Pieces::iterator at, AnswerOr<storage::v1::ChangesResult>* answer) {
  Piece& piece = at->second;
  storage::v1::ChangesResult& result = answer->value;
  auto changes = kv::SplitChanges(absl::Cord(std::move(*result.mutable_changes())));
  ChangePosition next{result.next_version(), result.next_key()};
  if (!changes.has_value() || next < piece.next) {
    failure_ = RefusedAnswer(Outcome::kDataLoss, "a store sent malformed changes; subscribe again");
    return;
  }
  if (!result.range_end().empty()) {
    // [T-22] The other keys go on from where the whole piece stood before this answer.
    Piece& rest = pieces_[result.range_end()];
    rest.end = std::exchange(piece.end, result.range_end());
    rest.next = piece.next;
  }
  if (piece.at_leader) {
    piece.leader_due = scheduler_->now().boot + checkpoint_period() / 2;
    piece.failing_since.reset();
  } else if (result.floor() < piece.floor && next == piece.next) {
    piece.follower_due = scheduler_->now().boot + 4 * checkpoint_period();
  }
  if (result.floor() > piece.floor) {
    piece.floor = result.floor();
    piece.floor_rose_at = scheduler_->now().boot;
  }
  piece.read = 0;
  piece.more = result.more();
  piece.next = std::move(next);
  for (EncodedChange& change : *changes) {
    bytes_ += change.MemoryBytes();
    counters().bytes += change.MemoryBytes();
    piece.changes.push_back(std::move(change));
  }
  if (result.range_end().empty() && at != pieces_.begin()) JoinPrevious(at, answer->descriptor);
}

void IntervalReader::OnFailure(Piece* piece, RangeAnswer answer) {
  range::Response& response = answer.response;
  if (!IsNotExecuted(response.outcome)) {
    failure_ = std::move(answer);
    return;
  }
  if (!piece->failing_since.has_value()) piece->failing_since = scheduler_->now().boot;
  if (scheduler_->now().boot - *piece->failing_since >= options().unavailable_after) {
    response.outcome = Outcome::kNotLeader;
    response.message =
        absl::StrCat("this node gets no changes from the leader of a range (", response.message,
                     "); subscribe at another node after the last mark");
    failure_ = std::move(answer);
    return;
  }
  // The leader and the local replica take turns.
  piece->more = false;
  piece->follower_due = scheduler_->now().boot;
  piece->leader_due =
      piece->at_leader ? scheduler_->now().boot + checkpoint_period() / 2 : scheduler_->now().boot;
}

void IntervalReader::JoinPrevious(Pieces::iterator at, const range::RangeDescriptor& range) {
  auto& [start, left] = *std::prev(at);
  Piece& right = at->second;
  if (!left.changes.empty() || !right.changes.empty() || !(left.next == right.next)) return;
  if (api::FullKey(collection_, start) < range.start_key()) return;
  left.end = std::move(right.end);
  left.read = 0;  // The answer under way would lack the new keys.
  pieces_.erase(at);
}

void IntervalReader::CloseSilent() {
  uint64_t waiting = 0;  // The highest version of a change that waits for other ranges.
  uint64_t highest_floor = 0;
  for (const auto& [start, piece] : pieces_) {
    highest_floor = std::max(highest_floor, piece.floor);
    if (order_ == Order::kByKey) continue;
    if (!piece.changes.empty()) waiting = std::max(waiting, piece.changes.back().position.version);
    if (piece.shed) waiting = std::max(waiting, piece.next.version);
  }
  const Duration idle =
      std::max<Duration>(checkpoint_period() + 2 * NextExtraWait(),
                         kIdlePausePerRange * static_cast<int64_t>(pieces_.size()));
  for (auto& [start, piece] : pieces_) {
    if (piece.closing || (piece.more && piece.floor != 0)) continue;
    const bool is_idle = piece.floor != 0 && scheduler_->now().boot >= piece.floor_rose_at + idle;
    if (!is_idle && std::max(piece.floor, piece.next.checkpoint()) >= waiting) continue;
    const uint64_t allowed = store_->ClockVersion(scheduler_->now()) + kCloseAheadMax;
    const uint64_t at = std::max(piece.floor + 1, std::min(highest_floor, allowed));
    piece.closing = true;
    piece.floor_rose_at =
        scheduler_->now().boot;  // The read under way may report the new floor only later.
    tasks_.Spawn(Close({collection_, start, piece.end}, at));
  }
}

Task<> IntervalReader::Close(CollectionInterval keys, uint64_t at) {
  const Duration pause = kClosePausePerRange * static_cast<int64_t>(pieces_.size());
  const Instant next_close = scheduler_->now().boot + std::max(kClosePauseMin, pause);
  // The reads show whether the close has worked.
  co_await protections_->Close(keys, at, scheduler_->now().boot + 2 * options_->attempt_wait);
  co_await scheduler_->SleepUntil(next_close);
  const auto closed = pieces_.find(keys.start);
  if (closed != pieces_.end()) closed->second.closing = false;
  wake_();
}

}  // namespace rasputin::server

// See replica.h: writes that are answered before the quorum has them (range/async/README.md).

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/collection_type.h"
#include "kv/range_state/session_table.h"
#include "kv/types/table.h"
#include "range/async/early_window.h"
#include "range/replica/replica.h"

namespace rasputin::range {
namespace {

// Takes the second answer to a command whose caller has had the early one.
class Answered final : public Completion {
 public:
  void Done(Response /*response*/) override {}
};
Answered answered;

// Returns whether the applied session table has seen none of the command's sequences.
bool IsNew(RangeId range, const kv::Command& command, const kv::EarlyAnswer& answer,
           kv::Engine* engine) {
  if (!command.session.has_value()) return true;
  kv::IndexedBatch scratch(engine);
  auto sessions = kv::SessionTable::ForTrial(range.value(), command.version, &scratch);
  std::string remembered;
  const std::vector<kv::RequestId> ids = IdsUsedBy(command, answer);
  return std::all_of(ids.begin(), ids.end(), [&](const kv::RequestId& id) {
    // An older request needs its client's row, which an earlier command may still drop.
    if (id.issued_at_ms + kv::kIssuedAgeMaxMs <= command.version >> 16) return false;
    const auto admission = sessions.Admit(id);
    if (!admission.ok() || *admission != kv::SessionTable::Admission::kAdmitted) return false;
    const auto lookup = sessions.Lookup(id.sequence, command.operation, &remembered);
    return lookup.ok() && *lookup == kv::SessionTable::LookupResult::kNew;
  });
}

}  // namespace

consensus::ProposeResult Replica::ProposeInWindow(const ClockReading& now, bool wants_early,
                                                  kv::Command* command) {
  consensus::Core& core = group_->core();
  kv::Engine* const engine = context_->ports->engine;
  if (early_ == nullptr || early_->term() != core.term()) {
    EndEarlyWindow();
    early_ = std::make_unique<EarlyWindow>(range(), core.term(), applied(), context_->early);
  }
  std::optional<kv::EarlyAnswer> answer;
  // A lone voter is its own quorum.
  if (wants_early && core.configuration().voters.size() > 1 &&
      kv::TypeOf(scope()).Owns(command->operation)) {
    answer = kv::TypeOf(scope()).AnswerEarly(scope(), *command, *engine);
  }
  const bool early = answer.has_value() && IsWritten() && scope().locks == nullptr &&
                     early_->Admits(now.boot, core.last_index(), *command, *answer) &&
                     IsNew(range(), *command, *answer, engine);
  early_->Mark(early ? answer->writes : 0, command);
  const consensus::ProposeResult result =
      core.Propose(now, kv::EncodeCommand(*command), AnnouncementOf(now, *command));
  if (result.status == consensus::ProposeStatus::kAccepted) {
    early_->OnProposed(now.boot, result.index, *command, std::move(answer));
  }
  return result;
}

void Replica::TendEarly(const ClockReading& now, std::vector<Answer>* answers) {
  if (early_ == nullptr) return;
  const consensus::Core& core = group_->core();
  if (!Leads() || core.term() != early_->term()) return EndEarlyWindow();
  if (!core.MayServeRead(now)) return;
  const auto give = [&](consensus::Index index, std::string body) {
    const auto waiter =
        std::partition_point(waiters_.begin() + static_cast<ptrdiff_t>(waiters_head_),
                             waiters_.end(), [&](const Waiter& one) { return one.index < index; });
    CHECK(waiter != waiters_.end() && waiter->index == index) << "range " << range();
    Response response;
    response.body = std::move(body);
    answers->push_back({std::exchange(waiter->completion, &answered), std::move(response)});
  };
  early_->Answer(now.boot, core.commit_index(), group_->DurableIndex(), give);
}

consensus::Instant Replica::EarlySince() const {
  return early_ == nullptr ? consensus::Instant::max() : early_->since();
}

void Replica::EndEarlyWindow() {
  if (early_ != nullptr) early_->End();
  early_.reset();
}

}  // namespace rasputin::range

// The commands that change which stores hold what.
//
// Whatever takes several steps goes on where it ended when it is repeated: nothing is kept here.

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/cli/commands/cluster/copy_watch.h"
#include "client/cli/commands/cluster/store_table.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/records.h"
#include "client/cli/output/output.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using type::v1::RangeDescriptor;

// Shows on the status line which step a change of the range has reached. Without --timeout, it
// waits for as long as the copy gets further.
absl::StatusOr<admin::v1::ChangeReplicasResponse> ChangeShown(
    const Context& context, Admin* admin, const admin::v1::ChangeReplicasRequest& request) {
  StatusLine& status = *context.status_line;
  status.SetActivity(absl::StrCat("changing the replicas of range ", request.range_id()));
  const auto show = [&status](const std::string& step) { status.SetActivity(step); };
  auto response = admin->ChangeReplicas(request, show);
  CopyWatch copy(admin, request.range_id());
  while (!response.ok() &&
         (absl::IsDeadlineExceeded(response.status()) || OutcomeIsUnknown(response.status())) &&
         !context.line.Has("timeout") && copy.HasAdvanced()) {
    response = admin->ChangeReplicas(request, show);
  }
  status.SetActivity("");
  return response;
}

absl::StatusOr<uint64_t> StoreOperand(const Context& context, size_t index) {
  return context.line.OperandNumber(index, "STORE");
}

// What `range replicas RANGE CHANGE ...` asks for.
absl::StatusOr<admin::v1::ChangeReplicasRequest> ParseChange(const Context& context) {
  admin::v1::ChangeReplicasRequest request;
  const absl::StatusOr<uint64_t> range = context.line.OperandNumber(0, "RANGE");
  if (!range.ok()) return range.status();
  request.set_range_id(*range);
  const std::string what = context.line.Operand(1);
  const bool replaces = what == "replace";
  const size_t operands = replaces ? 4 : 3;
  if (!replaces && what != "add" && what != "remove") {
    return absl::InvalidArgumentError(
        absl::StrCat("'", what, "' is none of add STORE, remove STORE, replace STORE NEW"));
  }
  if (context.line.operands().size() != operands) {
    return absl::InvalidArgumentError(
        replaces ? "replace takes the store that goes and the one that comes: replace STORE NEW"
                 : absl::StrCat(what, " takes one store: ", what, " STORE"));
  }
  const absl::StatusOr<uint64_t> store = StoreOperand(context, 2);
  if (!store.ok()) return store.status();
  if (what == "add") {
    request.set_add_store_id(*store);
    return request;
  }
  request.set_remove_store_id(*store);
  if (!replaces) return request;
  const absl::StatusOr<uint64_t> added = StoreOperand(context, 3);
  if (!added.ok()) return added.status();
  request.set_add_store_id(*added);
  return request;
}

int ShowReplicas(const Context& context) {
  const absl::StatusOr<uint64_t> range_id = context.line.OperandNumber(0, "RANGE");
  if (!range_id.ok()) return context.FailUsage(range_id.status());
  const auto response = Admin(context.options).DescribeRange(*range_id);
  if (!response.ok()) return context.Fail(response.status(), false);
  std::map<uint64_t, admin::v1::MemberStatus> progress;
  for (const auto& member : response->members()) progress[member.replica_id()] = member;
  return context.Print(ListOf(response->range().replicas(), [&](const auto& replica) {
    const bool leads = response->serving() && replica.store_id() == response->store_id();
    const auto member = progress.find(replica.replica_id());
    std::string state = leads ? "leader" : "-";
    uint64_t match = leads ? response->last_index() : 0;
    if (!leads && member != progress.end()) {
      match = member->second.match_index();
      state = member->second.needs_snapshot() ? "snapshot"
              : member->second.bound()        ? "ok"
                                              : "silent";
    }
    return ReplicaColumns(replica)
        .Add("LOG UP TO", "match_index", match, OrDash(match))
        .Add("STATE", "state", state);
  }));
}

const type::v1::ReplicaDescriptor* ReplicaOn(const RangeDescriptor& range, uint64_t store) {
  const auto at = std::find_if(range.replicas().begin(), range.replicas().end(),
                               [store](const auto& one) { return one.store_id() == store; });
  return at == range.replicas().end() ? nullptr : &*at;
}

bool IsCopy(const type::v1::ReplicaDescriptor* replica) {
  return replica != nullptr && replica->role() == type::v1::REPLICA_ROLE_LEARNER;
}

// The ranges that have a replica on the store.
absl::StatusOr<std::vector<RangeDescriptor>> RangesOn(Admin* admin, uint64_t store) {
  const auto routes = admin->ListRanges("");
  if (!routes.ok()) return routes.status();
  std::vector<RangeDescriptor> ranges;
  for (const admin::v1::RangeRoute& route : *routes) {
    if (ReplicaOn(route.range(), store) != nullptr) ranges.push_back(route.range());
  }
  return ranges;
}

// What became of the ranges of a store that was to be replaced.
struct Replaced {
  std::set<uint64_t> done;
  std::set<uint64_t> kept;  // Their replica stays: the new store held one already.
};

// "range 7", "ranges 7, 9 and 12 more".
std::string NameRanges(const std::set<uint64_t>& ranges) {
  constexpr size_t kNamed = 5;
  std::string text = ranges.size() == 1 ? "range " : "ranges ";
  size_t named = 0;
  for (const uint64_t range : ranges) {
    if (named == kNamed) return absl::StrCat(text, " and ", ranges.size() - named, " more");
    absl::StrAppend(&text, named++ == 0 ? "" : ", ", range);
  }
  return text;
}

// So that nothing is begun for a store that is none. Ids ascend, so one below a listed id has once
// been in use, and passes if `may_have_left`.
absl::Status CheckIsListed(Admin* admin, uint64_t store, bool may_have_left = false) {
  const auto response = admin->ListStores();
  if (!response.ok()) return response.status();
  const auto& all = response->statuses();
  const bool listed = std::any_of(all.begin(), all.end(), [&](const auto& one) {
    return one.store().store_id() == store || (may_have_left && one.store().store_id() > store);
  });
  if (listed) return absl::OkStatus();
  return absl::NotFoundError(
      absl::StrCat("there is no store ", store, "; `rasputin store ls` shows all"));
}

}  // namespace

int RangeReplicas(const Context& context) {
  if (context.line.operands().size() == 1) return ShowReplicas(context);
  const absl::StatusOr<admin::v1::ChangeReplicasRequest> request = ParseChange(context);
  if (!request.ok()) return context.FailUsage(request.status());
  Admin admin(context.options);
  const auto response = ChangeShown(context, &admin, *request);
  if (!response.ok()) return context.Fail(response.status(), true);
  context.Write(RangeColumns(response->range()).json(),
                absl::StrCat("range ", response->range().range_id(), " is on the stores ",
                             StoresOf(response->range()), "\n"));
  const auto& replicas = response->range().replicas();
  const auto copies =
      std::count_if(replicas.begin(), replicas.end(), [](const auto& one) { return IsCopy(&one); });
  const auto voters = replicas.size() - copies;
  if (request->add_store_id() == 0 && voters < 3) {
    context.Note(absl::StrCat("range ", request->range_id(),
                              " does not survive the loss of a store any more; `rasputin "
                              "range replicas ",
                              request->range_id(),
                              " add STORE` gives it another replica, as the cluster "
                              "does by itself where placement is on"));
  }
  return kDone;
}

int StoreLs(const Context& context) {
  const auto response = Admin(context.options).ListStores();
  if (!response.ok()) return context.Fail(response.status(), false);
  return context.Print(StoreListOf(response->statuses(), /*has_directory=*/true));
}

namespace {

// A replica whose role is unspecified is a voter too.
int64_t FullVotersOf(const RangeDescriptor& range) {
  return std::count_if(range.replicas().begin(), range.replicas().end(),
                       [](const auto& one) { return one.role() <= type::v1::REPLICA_ROLE_VOTER; });
}

// Says whether the range is known to have more voters than its collection wants, and than three.
bool HasSpareVoter(Admin* admin, const RangeDescriptor& range) {
  const int64_t voters = FullVotersOf(range);
  if (voters <= 3) return false;
  const auto listed = admin->ListCollections();
  if (!listed.ok()) return false;
  for (const auto& collection : listed->collections()) {
    if (collection.id() != range.collection_id()) continue;
    const uint32_t factor = collection.options().replication_factor();
    if (factor != 0) return voters > factor;
    // No call tells the default, but the meta range wants at least as many.
    const auto meta = admin->DescribeRange(1);
    return meta.ok() && voters > FullVotersOf(meta->range());
  }
  return false;
}

// Replaces the replicas of the ranges, up to the first that fails.
absl::Status ReplaceListed(const Context& context, Admin* admin, uint64_t from, uint64_t to,
                           const std::vector<RangeDescriptor>& ranges, Replaced* replaced) {
  replaced->kept.clear();
  Progress progress(context, "ranges done");
  for (size_t i = 0; i < ranges.size(); ++i) {
    const uint64_t range = ranges[i].range_id();
    const auto* held = ReplicaOn(ranges[i], to);
    const bool copy = IsCopy(ReplicaOn(ranges[i], from));
    const bool votes_already = held != nullptr && !IsCopy(held);
    if (!copy && votes_already && !HasSpareVoter(admin, ranges[i])) {
      replaced->kept.insert(range);
      continue;
    }
    progress.Show(i, ranges.size());
    admin::v1::ChangeReplicasRequest request;
    request.set_range_id(range);
    // A copy without a vote is nobody's place to take.
    if (!copy && !votes_already) request.set_add_store_id(to);
    request.set_remove_store_id(from);
    const auto changed = ChangeShown(context, admin, request);
    if (!changed.ok()) return changed.status();
    replaced->done.insert(range);
  }
  return absl::OkStatus();
}

// Why ranges have a replica on the old store still, and what to do.
absl::Status StillHeld(uint64_t from, uint64_t to, const std::set<uint64_t>& ranges) {
  return absl::FailedPreconditionError(absl::StrCat(
      "store ", from, " keeps its replica of ", NameRanges(ranges), ", since store ", to,
      " held one already and the range would lose a replica; move it to another store (",
      "`rasputin store decommission ", from, "` for all, `rasputin range replicas ",
      *ranges.begin(), " replace ", from, " STORE` for one), then repeat the command"));
}

}  // namespace

int StoreReplace(const Context& context) {
  const absl::StatusOr<uint64_t> from = StoreOperand(context, 0);
  if (!from.ok()) return context.FailUsage(from.status());
  const absl::StatusOr<uint64_t> to = context.line.OperandNumber(1, "NEW");
  if (!to.ok()) return context.FailUsage(to.status());
  if (*from == *to) {
    return context.FailUsage(absl::InvalidArgumentError("STORE and NEW must differ"));
  }
  Admin admin(context.options);
  absl::Status listed = CheckIsListed(&admin, *to);
  if (listed.ok()) listed = CheckIsListed(&admin, *from, /*may_have_left=*/true);
  if (!listed.ok()) return context.Fail(listed, false);
  Replaced replaced;
  // Ranges that split meanwhile are found by looking again.
  for (bool found = true; found;) {
    const auto ranges = RangesOn(&admin, *from);
    if (!ranges.ok()) return context.Fail(ranges.status(), false);
    const size_t before = replaced.done.size();
    const absl::Status ended = ReplaceListed(context, &admin, *from, *to, *ranges, &replaced);
    if (!ended.ok()) {
      const int code = context.Fail(ended, true);
      context.Note(absl::StrCat(Counted(replaced.done.size(), "range"),
                                " done; once that is mended, ",
                                "repeat the command, which goes on with the next one"));
      return code;
    }
    found = replaced.done.size() > before;
  }
  Json json;
  json["removed_store_id"] = *from;
  json["added_store_id"] = *to;
  json["ranges"] = replaced.done;
  json["kept_ranges"] = replaced.kept;
  if (replaced.kept.empty()) {
    context.Write(
        json, replaced.done.empty()
                  ? absl::StrCat("no range has a replica on store ", *from, "\n")
                  : absl::StrCat("store ", *to, " holds what store ", *from,
                                 " held: ", Counted(replaced.done.size(), "range"),
                                 "; `rasputin store forget ", *from, "` takes it off the list\n"));
    return kDone;
  }
  context.Write(json,
                absl::StrCat("store ", *to, " took over ", Counted(replaced.done.size(), "range"),
                             " of store ", *from, "\n"));
  return context.Fail(StillHeld(*from, *to, replaced.kept), false);
}

int StoreForget(const Context& context) {
  const absl::StatusOr<uint64_t> store = StoreOperand(context, 0);
  if (!store.ok()) return context.FailUsage(store.status());
  const auto response = Admin(context.options).DecommissionStore(*store);
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json;
  json["store_id"] = *store;
  context.Write(json, absl::StrCat("store ", *store, " is off the list for good\n"));
  return kDone;
}

}  // namespace rasputin::client

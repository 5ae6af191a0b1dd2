// Implements the waiting of pod_stop.h.

#include "client/cli/kubernetes/pod_stop.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"

namespace rasputin::client::kubernetes {
namespace {

// Pods that are scaled away together have all marked their stores after this time. A store that
// returns has as long to catch up.
constexpr std::chrono::seconds kSettlingTime(5);

bool IsOfPod(const StoreView& store, const ClusterView& view) {
  return store.id == view.own_store || (!view.own_node.empty() && store.node == view.own_node);
}

// If the own stores are down themselves, or hold nothing, their stop makes nothing worse.
bool IsPodNeeded(const ClusterView& view) {
  return std::any_of(view.stores.begin(), view.stores.end(), [&view](const StoreView& store) {
    return IsOfPod(store, view) && store.reachable && store.ranges != 0;
  });
}

// Returns a sentence that says what a needed pod has to wait for, or "".
std::string FindReasonToWait(const ClusterView& view, const std::string& stopping_pod) {
  uint64_t down = view.awaited_store;
  for (const StoreView& store : view.stores) {
    if (store.ranges != 0 && !store.reachable && !IsOfPod(store, view)) down = store.id;
  }
  if (down != 0) {
    return absl::StrCat("Store ", down,
                        down == view.awaited_store ? " is down or behind" : " is down",
                        ", so this pod restarts only when that is back or replaced. Mend or delete "
                        "that store's pod.");
  }
  if (stopping_pod.empty()) return "";
  return absl::StrCat("The pod ", stopping_pod, " stops, so this pod restarts after it.");
}

// Without the gate MaxUnavailableStatefulSet, an update deletes the last pod whatever state the
// earlier ones are in, and heeds no disruption budget. The node serves as long as this waits.
void AwaitOtherStores(const StopPorts& ports, std::chrono::milliseconds patience, bool can_lock) {
  auto answered_at = ports.now();
  auto settled_at = answered_at;
  std::string reported;
  const auto report = [&](const std::string& reason) {
    if (std::exchange(reported, reason) != reason) ports.say(reason, "pod-stop-waits");
  };
  for (;; ports.pause()) {
    // The lock is read first, so that taking it proves that no pod has stopped since the look.
    const absl::StatusOr<std::string> stopping = can_lock ? ports.find_stopping_pod() : "";
    const absl::StatusOr<ClusterView> view = ports.look();
    if (view.ok()) {
      answered_at = ports.now();
      const bool is_needed = IsPodNeeded(*view);
      const std::string reason = is_needed ? FindReasonToWait(*view, stopping.value_or("")) : "";
      if (!reason.empty()) {
        settled_at = answered_at + kSettlingTime;
        report(reason);
      } else if (answered_at >= settled_at) {
        if (!is_needed || !can_lock) return;
        const absl::Status lock = stopping.ok() ? ports.take_stop_lock() : stopping.status();
        if (lock.ok()) return;
        // After a wait, other pods probably wait too, and a refusal may be a passing fault.
        if (!absl::IsUnavailable(lock) &&
            (reported.empty() || answered_at >= settled_at + patience)) {
          return ports.say(absl::StrCat("Other pods may stop together with this one, because the "
                                        "API server gives it no lock: ",
                                        lock.message(), "."),
                           "pod-stop-unlocked");
        }
        report(absl::StrCat(
            "This pod restarts when the API server gives it the lock: ", lock.message(), "."));
      }
    } else if (absl::IsFailedPrecondition(view.status()) || ports.now() - answered_at >= patience) {
      return;  // This node keeps no quorum alive, and a restart may be the cure.
    }
    const absl::StatusOr<Fate> fate = ports.ask_for_fate();
    if (fate.value_or(Fate::kWanted) == Fate::kSetStops) return;
    can_lock |= fate.ok();
  }
}

class DepartureWait {
 public:
  DepartureWait(const StopPorts& ports, std::chrono::milliseconds patience)
      : ports_(ports), began_(ports.now()), patience_(patience) {}

  absl::Status Run() {
    for (;; ports_.pause()) {
      const absl::StatusOr<ClusterView> view = ports_.look();
      found_store_ |= view.ok();
      // Without an answer the last one holds. A token is not renewed while its pod terminates.
      fate_ = ports_.ask_for_fate().value_or(fate_);
      if (fate_ == Fate::kSetStops) {
        return End("The StatefulSet stops, so this pod no longer waits.", "pod-stop-abandoned");
      }
      const std::optional<absl::Status> end = view.ok() ? Judge(*view) : Judge(view.status());
      if (end.has_value()) return *end;
    }
  }

 private:
  std::optional<absl::Status> Judge(const absl::Status& error) {
    const bool overdue = ports_.now() - began_ >= patience_;
    if (overdue && !found_store_ && absl::IsFailedPrecondition(error)) {
      return End("This pod has no store in service, so it stops.", "pod-without-store");
    }
    // A cluster without a quorum may need this very pod to stay, unless its node is gone anyway.
    if (overdue && (!found_store_ || fate_ == Fate::kWanted) && ++failures_ >= kFailuresMax) {
      return error;
    }
    Report(absl::StrCat("The state of this pod's store is not known: ", error.message(), "."));
    return std::nullopt;
  }

  std::optional<absl::Status> Judge(const ClusterView& view) {
    failures_ = 0;
    // A store that has not begun to leave is the one to report.
    const StoreView* own = nullptr;
    for (const StoreView& store : view.stores) {
      if (!IsOfPod(store, view)) continue;
      had_several_ |= store.id != view.own_store;
      if (own == nullptr || (own->decommissioning && !store.decommissioning)) own = &store;
    }
    if (own == nullptr) {
      const std::string who = had_several_ ? "All stores of this pod have"
                                           : absl::StrCat("Store ", view.own_store, " has");
      return End(who + " left the cluster, so this pod stops.", "pod-store-removed");
    }
    const std::string name = absl::StrCat("Store ", own->id);
    if (fate_ == Fate::kWanted) return RestartInOrder(view);
    Report(own->decommissioning
               ? absl::StrCat(name, " still has replicas of ", own->ranges, " ranges.",
                              view.obstacle.empty() ? "" : " ", view.obstacle)
               : name + " is not being decommissioned yet. The node logs why, if that lasts.");
    return std::nullopt;
  }

  // Kubernetes cannot take a deletion back, so each pod restarts. Two at once could be the majority
  // of a range. A store stays marked until it is back and has caught up, so the marks give an
  // order. The ids of pods with several stores interleave, so those go by their names.
  std::optional<absl::Status> RestartInOrder(const ClusterView& view) {
    for (const StoreView& store : view.stores) {
      if (!store.decommissioning || IsOfPod(store, view)) continue;
      if (std::tie(store.node, store.id) < std::tie(view.own_node, view.own_store)) continue;
      Report(absl::StrCat("This pod is wanted again, and restarts after store ", store.id,
                          " has returned or left."));
      return std::nullopt;
    }
    if (ports_.now() - began_ < kSettlingTime) return std::nullopt;
    AwaitOtherStores(ports_, patience_, /*can_lock=*/true);
    return End("This pod is wanted again. It restarts, and its store then goes back to work.",
               "pod-scale-down-cancelled");
  }

  void Report(const std::string& sentence) {
    if (sentence != last_sentence_) ports_.say(sentence, "pod-stop-waits");
    last_sentence_ = sentence;
  }

  absl::Status End(const std::string& sentence, const std::string& event) const {
    ports_.say(sentence, event);
    return absl::OkStatus();
  }

  static constexpr int kFailuresMax = 3;

  const StopPorts& ports_;
  const std::chrono::steady_clock::time_point began_;
  const std::chrono::milliseconds patience_;
  Fate fate_ = Fate::kScaledAway;
  bool found_store_ = false;
  bool had_several_ = false;
  int failures_ = 0;
  std::string last_sentence_;
};

}  // namespace

absl::Status AwaitStop(const StopPorts& ports, std::chrono::milliseconds patience) {
  const auto end = ports.now() + patience;
  absl::StatusOr<Fate> fate = ports.ask_for_fate();
  while (absl::IsUnavailable(fate.status()) && ports.now() < end) {
    ports.pause();
    fate = ports.ask_for_fate();
  }
  if (fate.value_or(Fate::kWanted) == Fate::kWanted) AwaitOtherStores(ports, patience, fate.ok());
  if (!fate.ok()) return fate.status();
  if (*fate == Fate::kWanted) {
    ports.say("This pod is only restarted, so it keeps its store.", "pod-restarts");
    return absl::OkStatus();
  }
  if (*fate == Fate::kSetStops) {
    ports.say("The StatefulSet is deleted or loses a seed, so this pod keeps its store.",
              "pod-set-stops");
    return absl::OkStatus();
  }
  if (absl::Status marked = ports.mark_leaving(); !marked.ok()) return marked;
  ports.say("This pod is scaled away. It stops when its store has left the cluster.",
            "pod-scaled-away");
  return DepartureWait(ports, patience).Run();
}

absl::Status MarkLeaving(const std::string& storage_dir) {
  // A file in any other folder would make the pod wait in vain.
  int error = access((storage_dir + "/LOCK").c_str(), F_OK) == 0 ? 0 : errno;
  if (error == 0) error = api::WriteAndSyncFile(storage_dir + "/LEAVING", O_CREAT, "");
  if (error == 0) error = api::SyncFolder(storage_dir);
  if (error == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the store in ", storage_dir, " cannot be marked (", std::strerror(error),
                   "); give this command the same --storage-dir as the node"));
}

}  // namespace rasputin::client::kubernetes

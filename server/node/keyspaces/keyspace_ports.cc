// See keyspace_ports.h.

#include "server/node/keyspaces/keyspace_ports.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::seconds kTick(1);
constexpr int64_t kUnsettledTicksMax = 10;
constexpr int64_t kTicksBetweenCreations = 3;

}  // namespace

KeyspacePorts::KeyspacePorts(const Flags& flags, WorkScheduler* scheduler, Ports ports)
    : first_port_(flags.etcd_port_first),
      last_port_(flags.etcd_port_last),
      own_name_(flags.etcd_keyspace),
      secured_(flags.etcd_tls),
      scheduler_(scheduler),
      ports_(std::move(ports)),
      settled_(first_port_ == 0),
      wants_creation_(!own_name_.empty()) {}

void KeyspacePorts::Start() {
  if (first_port_ != 0) scheduler_->AddAfter(kTick, [this] { Tick(); });
}

void KeyspacePorts::OnKeyspaces(std::vector<KeyspaceSlot> slots) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    slots_ = std::move(slots);
  }
  scheduler_->AddAfter({}, [this] { Reconcile(); });
}

std::vector<ClosedKeyspacePort> KeyspacePorts::ListClosed() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return closed_;
}

std::vector<SecuredKeyspacePort> KeyspacePorts::ListSecured() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<SecuredKeyspacePort> secured;
  if (!slots_.has_value()) return secured;
  for (const KeyspaceSlot& slot : *slots_) {
    if (secured_.count(slot.name) == 0) continue;
    secured.push_back({slot.keyspace, slot.name, ports_.has_authority(slot.name)});
  }
  return secured;
}

std::string KeyspacePorts::NotReadyText() const {
  return settled_ ? "" : "the node is opening the ports of its keyspaces; wait a few seconds";
}

void KeyspacePorts::Tick() {
  if (scheduler_->shutting_down()) return;
  if (++ticks_ >= kUnsettledTicksMax) settled_ = true;
  Reconcile();
  scheduler_->AddAfter(kTick, [this] { Tick(); });
}

void KeyspacePorts::Reconcile() {
  const std::lock_guard<std::mutex> work_lock(work_mutex_);
  std::unique_lock<std::mutex> lock(mutex_);
  if (!slots_.has_value() || scheduler_->shutting_down()) return;
  const std::vector<KeyspaceSlot> slots = *slots_;
  lock.unlock();
  std::vector<ClosedKeyspacePort> closed = Listen(slots);
  for (const KeyspaceSlot& slot : slots) wants_creation_ &= slot.name != own_name_;
  if (wants_creation_) Create();
  ReportUnknownNames(slots, &closed);
  lock.lock();
  if (wants_creation_ && !creation_error_.empty())
    closed.push_back({0, own_name_, creation_error_});
  closed_ = std::move(closed);
  if (!wants_creation_) settled_ = true;
}

std::vector<ClosedKeyspacePort> KeyspacePorts::Listen(const std::vector<KeyspaceSlot>& slots) {
  std::vector<ClosedKeyspacePort> closed;
  // The cache may briefly hold a dropped keyspace beside the newer one that has got its slot.
  std::map<int, const KeyspaceSlot*> wanted;
  for (const KeyspaceSlot& slot : slots) {
    const int64_t port = int64_t{first_port_} + slot.slot_number - 1;
    if (port < first_port_ || port > last_port_) {
      closed.push_back(
          {slot.keyspace, slot.name,
           absl::StrCat(
               "its port ", port,
               " lies beyond --etcd-ports; widen that flag, or give the keyspace a lower slot")});
      continue;
    }
    const KeyspaceSlot*& holder = wanted[static_cast<int>(port)];
    if (holder == nullptr || holder->keyspace < slot.keyspace) holder = &slot;
  }
  // All that close go first, since another keyspace may take their port.
  for (auto entry = listeners_.begin(); entry != listeners_.end();) {
    const auto holder = wanted.find(entry->second.port);
    const bool stays = holder != wanted.end() && holder->second->keyspace == entry->first;
    if (!stays) ports_.close(entry->first);
    entry = stays ? std::next(entry) : listeners_.erase(entry);
  }
  for (const auto& [port, slot] : wanted) {
    Listener& listener = listeners_[slot->keyspace];
    listener.port = port;
    const absl::Status status = ports_.open(*slot, port);
    if (!status.ok()) closed.push_back({slot->keyspace, slot->name, std::string(status.message())});
    if (std::exchange(listener.logged, status) == status) continue;
    LOG_IF(INFO, status.ok()) << "Keyspace " << slot->name << " is served at port " << port
                              << ". event=keyspace-served";
    LOG_IF(WARNING, !status.ok()) << "Keyspace " << slot->name
                                  << " is not served: " << status.message()
                                  << ". event=keyspace-not-served";
  }
  return closed;
}

void KeyspacePorts::ReportUnknownNames(const std::vector<KeyspaceSlot>& slots,
                                       std::vector<ClosedKeyspacePort>* closed) {
  std::set<std::string> unknown;
  for (const auto& entry : secured_) {
    const std::string& name = entry.first;
    const auto is_named = [&name](const KeyspaceSlot& slot) { return slot.name == name; };
    if (std::any_of(slots.begin(), slots.end(), is_named)) continue;
    if (wants_creation_ && name == own_name_) continue;
    unknown.insert(name);
    closed->push_back({0, name,
                       absl::StrCat("--etcd-tls names ", name,
                                    ", but there is no such keyspace; create it, or correct the "
                                    "name, because other keyspaces do not get its certificates")});
    LOG_IF(WARNING, unknown_names_.count(name) == 0)
        << "Keyspace " << name << " is not served: " << closed->back().why
        << ". event=keyspace-not-served";
  }
  unknown_names_ = std::move(unknown);
}

void KeyspacePorts::Create() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (ticks_ < creates_at_tick_) return;
    creates_at_tick_ = std::numeric_limits<int64_t>::max();
  }
  admin::v1::CreateCollectionRequest request;
  request.set_name(own_name_);
  request.set_type(type::v1::COLLECTION_TYPE_ETCD);
  request.mutable_options()->mutable_keyspace()->set_slot_number(1);
  ports_.create(request, [this](const CallResult& result) { OnCreated(result); });
}

void KeyspacePorts::OnCreated(const CallResult& result) {
  const std::string error =
      result.code == absl::StatusCode::kOk
          ? ""
          : absl::StrCat("--etcd-keyspace cannot create it yet: ", result.message);
  const std::lock_guard<std::mutex> lock(mutex_);
  creates_at_tick_ = ticks_ + kTicksBetweenCreations;
  LOG_IF(WARNING, !error.empty() && error != creation_error_)
      << "Keyspace " << own_name_ << " is not served: " << error << ". event=keyspace-not-served";
  creation_error_ = error;
}

}  // namespace rasputin::server

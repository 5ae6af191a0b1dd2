// See store_watch.h.
//
// A store without a row was decommissioned. It does not write its row again, and the meta range
// would refuse that.

#include "server/front/directory/store_watch.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "range/types/formats.h"

namespace rasputin::server {

using range::Outcome;
using type::v1::StoreDescriptor;

namespace {

constexpr Duration kReadDuration = std::chrono::seconds(5);
constexpr Duration kPauseAfterRead = std::chrono::seconds(1);

bool SameAddressesAndLabels(const StoreDescriptor& a, const StoreDescriptor& b) {
  using Labels = std::map<std::string, std::string>;
  return a.peer_address() == b.peer_address() && a.client_address() == b.client_address() &&
         a.etcd_port() == b.etcd_port() &&
         Labels(a.locality().begin(), a.locality().end()) ==
             Labels(b.locality().begin(), b.locality().end());
}

}  // namespace

StoreWatch::StoreWatch(const FrontOptions& options, const storage::v1::StoreManifest& manifest,
                       StoresPort* port, const ClusterVersion* cluster_version, MetaClient* meta,
                       Dispatcher* dispatcher, client::Router* router)
    : period_(options.stores_period),
      own_(options.own_store),
      cluster_id_(manifest.cluster_id()),
      port_(port),
      cluster_version_(cluster_version),
      meta_(meta),
      dispatcher_(dispatcher),
      router_(router),
      due_(period_ > Duration::zero()) {}

bool StoreWatch::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  due_ = false;
  busy_ = true;
  ++reads_;
  meta_->ReadStores(now, now.boot + kReadDuration,
                    [this](const ClockReading& when, const RangeAnswer& answer,
                           const std::vector<StoreDescriptor>& stores) {
                      OnRead(when, answer.response.outcome == Outcome::kOk, stores);
                    });
  return true;
}

void StoreWatch::OnRead(const ClockReading& now, bool succeeded,
                        const std::vector<StoreDescriptor>& stores) {
  busy_ = false;
  pausing_ = true;
  dispatcher_->After(now, kPauseAfterRead, [this](const ClockReading&) { pausing_ = false; });
  ScheduleRead(now, succeeded ? period_ : kPauseAfterRead);
  if (!succeeded) return;
  router_->ReplaceStores(stores);
  if (port_ != nullptr) port_->OnStores(stores, meta_->MetaRange());
  if (MustRegister(stores)) Register(now);
}

void StoreWatch::ScheduleRead(const ClockReading& now, Duration wait) {
  dispatcher_->After(now, wait, [this, reads = reads_](const ClockReading&) {
    if (reads == reads_) ReadSoon();
  });
}

// No row has a field that the programs of the cluster's version do not know.
StoreDescriptor StoreWatch::OwnRow() const {
  StoreDescriptor row = own_;
  if (cluster_version_->in_force() < range::kKeyspacesClusterVersion) row.clear_etcd_port();
  return row;
}

bool StoreWatch::MustRegister(const std::vector<StoreDescriptor>& stores) const {
  if (own_.store_id() == 0) return false;
  const auto row = std::find_if(stores.begin(), stores.end(), [this](const auto& store) {
    return store.store_id() == own_.store_id();
  });
  return row != stores.end() && !SameAddressesAndLabels(*row, OwnRow());
}

void StoreWatch::Register(const ClockReading& now) {
  busy_ = true;
  storage::v1::MetaCommand command;
  *command.mutable_put_store()->mutable_store() = OwnRow();
  command.mutable_put_store()->set_cluster_id(cluster_id_);
  meta_->Command(now, command, /*repeatable=*/true, now.boot + kReadDuration,
                 [this](const ClockReading&, RangeAnswer, storage::v1::MetaResult) {
                   busy_ = false;
                   ReadSoon();
                 });
}

}  // namespace rasputin::server

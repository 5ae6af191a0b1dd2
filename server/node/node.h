// Owns the parts of a server process, connects them, and starts and stops them in the right order.
//
// Start listens first, so that a port in use leaves the disk untouched. Then it opens the storage
// directory, and the store if there is one. Otherwise the node waits to be initialised or joins the
// cluster of its seeds.
//
// A node is never destroyed: the process exits after Stop. That is why callbacks and background
// tasks may refer to any part. Start and Stop are for the main thread.

#ifndef RASPUTIN_SERVER_NODE_NODE_H_
#define RASPUTIN_SERVER_NODE_NODE_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "api/console/console.h"
#include "consensus/core/types.h"
#include "consensus/log/segment_file.h"
#include "range/types/halt.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/access/permissions_holder.h"
#include "server/loop/intake/call_dispatch.h"
#include "server/loop/runtime/listeners.h"
#include "server/loop/runtime/node_tls.h"
#include "server/loop/runtime/page_calls.h"
#include "server/loop/runtime/peer_links.h"
#include "server/loop/runtime/store_runtime.h"
#include "server/loop/runtime/worker_threads.h"
#include "server/net/services/catalog.h"
#include "server/node/bootstrap/bootstrap_service.h"
#include "server/node/bootstrap/join_loop.h"
#include "server/node/bootstrap/node_info.h"
#include "server/node/keyspaces/keyspace_ports.h"
#include "server/node/membership/clock_record.h"
#include "server/node/membership/departure.h"
#include "server/node/membership/identity_check.h"
#include "server/node/membership/membership_watch.h"
#include "server/node/membership/security_record.h"
#include "server/node/membership/store_list.h"
#include "server/node/membership/version_recorder.h"
#include "server/node/permissions/permissions_keeper.h"
#include "server/node/recovery/operator_service.h"
#include "server/node/repair/file_watch.h"
#include "server/node/repair/rejoiner.h"
#include "server/node/repair/replacement_loop.h"
#include "server/node/repair/room_maker.h"
#include "server/node/repair/scrubber.h"
#include "server/node/repair/second_opinion.h"
#include "server/node/storage/local_store.h"
#include "server/os/background/slow_work.h"
#include "server/os/flags/flags.h"
#include "server/os/memory/free_pages.h"
#include "server/status/health/isolation.h"
#include "server/status/health/keyspace_pages.h"
#include "server/status/health/metrics_page.h"
#include "server/status/health/readiness.h"
#include "server/status/inspection/client_monitor.h"
#include "server/status/inspection/inspector.h"
#include "server/status/inspection/node_reporter.h"
#include "server/telemetry/audit/node_audit.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class Node {
 public:
  // `fatal` must end the process [H-18]. It is called on any thread.
  Node(const Flags& flags, std::function<void(const absl::Status&)> fatal);
  ~Node() = delete;

  // An error is one sentence for the user, and the process must then exit. CANCELLED is no
  // failure: the store was given up, and is gone.
  absl::Status Start();
  // Hands leaderships over, answers or cuts off the calls under way, and closes the store. It waits
  // only a bounded time for clients and other nodes.
  void Stop();
  void ReloadCertificates() { tls_.ReloadSoon(); }

 private:
  absl::StatusOr<LocalStore::Contents> OpenStorageDir();
  // Opens, replaces, creates or asks for a store, depending on what the directory holds.
  absl::Status ObtainStore(LocalStore::Contents found);
  // LocalStore calls these two, on the thread that adopts the store.
  absl::Status OpenStore(const storage::v1::StoreManifest& manifest,
                         consensus::log::SegmentDirectory* log);
  void OnStoreOpened(const storage::v1::StoreManifest& manifest);

  // These connect each part to the others. Most run in the constructor, where a part that is
  // declared later may be used only inside a callback.
  LocalStore::Ports StorePorts();
  BootstrapService::Ports BootstrapPorts();
  JoinLoop::Ports JoinPorts();
  StoreList::Ports StoreListPorts();
  MembershipWatch::Ports MembershipPorts();
  Departure::Ports DeparturePorts();
  Rejoiner::Ports RejoinPorts();
  OperatorService::Ports OperatorPorts();
  Readiness::Ports ReadinessPorts();
  Isolation::Ports IsolationPorts();
  FileWatch::Ports FileWatchPorts();
  NodeReporter::Ports ReporterPorts();
  KeyspacePorts::Ports KeyspaceListeners();
  Listeners::Handlers PortHandlers();
  // See CallDispatch::SetStartSlow.
  bool StartSlowCall(uint64_t number, const std::string& path, const absl::Cord& request);
  // Tells probes at once that the node stops. It is called inside the event loop.
  void MarkStopping();
  void OnStores(const std::vector<type::v1::StoreDescriptor>& stores,
                const type::v1::RangeDescriptor& meta_range);
  // Keeps those who watch gRPC's health up to date, until the node stops.
  void PollHealth();
  void SaveChangedCollections();
  // Keeps the allocator's free memory within its share, until the node stops.
  void TrimMemory();
  // Returns why the store that this node once had is gone, or an empty string.
  std::string LostText();

  const Flags flags_;
  const NodeInfo info_;
  // Ends the process, after marking the store if the cause is damage.
  const std::function<void(const absl::Status&)> fatal_;
  consensus::Instant serving_since_{};  // It is set before the first call can arrive.
  Catalog catalog_;
  MetricsRegistry registry_;
  SlowWork slow_work_;
  FreePageTrimmer free_pages_;
  PermissionsHolder permissions_;
  PermissionsKeeper permissions_keeper_{flags_, &permissions_, &registry_};
  ClientMonitor clients_{&registry_, &permissions_};

  NodeTls tls_;
  NodeAudit audit_;
  LocalStore store_;
  std::unique_ptr<range::CrashJournal> crashes_;
  StoreRuntime runtime_;
  WorkerThreads workers_{runtime_.loop()};
  KeyspacePages keyspace_pages_;
  Listeners listeners_;
  PeerLinks links_;
  CallDispatch dispatch_;
  KeyspacePorts keyspace_ports_{flags_, &slow_work_, KeyspaceListeners()};

  BootstrapService bootstrap_;
  JoinLoop join_loop_;
  IdentityCheck identity_check_;
  StoreList store_list_;
  // These two are used inside the event loop. The first is null until a list of stores was read.
  std::function<void()> save_book_;
  uint64_t saved_collections_change_ = 0;
  uint64_t router_changes_seen_ = 0;
  MembershipWatch membership_;
  Departure departure_{info_, &store_, &slow_work_, DeparturePorts()};
  VersionRecorder versions_{&slow_work_};
  ClockRecord clock_record_{&flags_, &slow_work_, [this] { return reporter_.StoreTimeUs(); }};
  SecurityRecord security_record_{flags_.storage_dir, &slow_work_,
                                  [this] { return tls_.SecretFingerprints(); }};
  const SecondOpinion others_{info_, &store_, tls_.caller()};
  RoomMaker room_maker_{&store_, &others_, &slow_work_};
  Rejoiner rejoiner_;
  ReplacementLoop replacement_;
  Scrubber scrubber_;
  FileWatch file_watch_;
  OperatorService operator_service_;
  Readiness readiness_;
  MetricsPage metrics_page_;
  NodeReporter reporter_;
  Inspector inspector_;
  PageCalls page_calls_{runtime_.loop(), &slow_work_,
                        [this](const auto& path, const auto& request, const auto& finish) {
                          return inspector_.StartClientCall(path, request, finish);
                        },
                        [this](const std::string& name) { return flags_.etcd_tls.contains(name); }};
  api::Console console_{{flags_.console_secret}, page_calls_.port()};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_NODE_H_

// Runs a cluster of one store inside a test, with real threads, files and loopback ports.
//
// The destructor stops everything in a node's order. As in a node, the parts are not destroyed,
// because callbacks may still refer to them. Use the object from the test's thread.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_TESTING_TEST_RUNTIME_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_TESTING_TEST_RUNTIME_H_

#include <glog/logging.h>

#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "range/store.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/loop/intake/call_dispatch.h"
#include "server/loop/runtime/flag_options.h"
#include "server/loop/runtime/listeners.h"
#include "server/loop/runtime/loop_access.h"
#include "server/loop/runtime/store_runtime.h"
#include "server/loop/turn/event_loop.h"
#include "server/net/peer/peer_listener.h"
#include "server/net/rpc/client_port.h"
#include "server/net/services/catalog.h"
#include "server/node/bootstrap/bootstrap_plan.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/disk/posix_directory.h"
#include "server/os/flags/flags.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class TestRuntime {
 public:
  TestRuntime() {
    // This list keeps the parts reachable, so that the leak checker does not report them.
    static auto* const kept = new std::vector<Parts*>;
    kept->push_back(parts_);
  }
  TestRuntime(const TestRuntime&) = delete;
  ~TestRuntime() { Stop(); }

  // Listens and starts the threads, without a store.
  absl::Status Start(std::vector<InboundCallMethod> peer_calls = {},
                     DirectServerFactory direct_servers = nullptr) {
    Listeners::Handlers handlers;
    handlers.catalog = &parts_->catalog;
    handlers.client_calls = &parts_->dispatch;
    handlers.direct_servers = std::move(direct_servers);
    handlers.replication = runtime().loop();
    handlers.leases = runtime().lease_thread();
    handlers.peer_calls = std::move(peer_calls);
    absl::Status status = parts_->listeners.Listen(flags(), std::move(handlers));
    if (!status.ok()) return status;
    parts_->listeners.Serve();
    runtime().StartThreads(parts_->listeners.client_queues(), parts_->listeners.peer_queue());
    running_ = true;
    return status;
  }

  // Opens and attaches the store. Unless `write_manifest` is set, the directory must have one.
  absl::Status OpenStore(bool write_manifest = true) {
    storage::v1::StoreManifest manifest = TestManifest();
    *manifest.mutable_bootstrap() = PlanCluster(kTestCluster, {peer::v1::ProbeResponse()});
    parts_->log = PosixDirectory::At(flags().storage_dir + "/log").value();
    if (write_manifest) {
      CHECK(range::Store::Bootstrap(parts_->log.get(), manifest).ok());
    }
    auto store =
        runtime().Open(RocksOptionsOf(flags(), flags().storage_dir + "/state"),
                       BlobOptionsOf(flags()), StoreOptionsOf(flags(), 1), parts_->log.get());
    if (!store.ok()) return store.status();
    EventLoop::Hooks hooks;
    hooks.stores = [](const auto&, const auto&) {};
    hooks.greeted = [](StoreId, const auto&) {};
    runtime().Attach(*std::move(store), FrontOptionsOf(flags(), 1), {}, hooks, [] {});
    return absl::OkStatus();
  }

  void Stop() {
    if (!running_) return;
    running_ = false;
    runtime().HandOverLeaderships({}, [] {});
    parts_->listeners.Stop();
    runtime().Stop();
    runtime().CloseEngine();
  }

  Flags& flags() { return parts_->flags; }
  MetricsRegistry& registry() { return parts_->registry; }
  StoreRuntime& runtime() { return parts_->runtime; }
  LoopAccess& access() { return *runtime().access(); }

 private:
  static Flags SmallFlags() {
    Flags flags;
    flags.listen_host = flags.http_host = "127.0.0.1";
    flags.cli_port = flags.peer_port = flags.http_port = 0;
    flags.storage_dir = MakeTempDir();
    flags.log_reserve_bytes = 0;
    return flags;
  }

  struct Parts {
    Flags flags = SmallFlags();
    Catalog catalog;
    MetricsRegistry registry;
    std::unique_ptr<PosixDirectory> log;
    StoreRuntime runtime{flags, &registry, [](const absl::Status& error) { LOG(FATAL) << error; }};
    CallDispatch dispatch{&catalog, &registry, runtime.loop(), [] { return false; }};
    Listeners listeners{&registry, runtime.access()};
  };

  Parts* const parts_ = new Parts;
  bool running_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_TESTING_TEST_RUNTIME_H_

// Owns the engine, the event loop and the threads that drive a store, and connects them. The
// threads are the executors, the lease thread, the log writer and the readers.
//
// The methods that change state are called one at a time, in the order in which they are declared.
// Open and Attach are left out if the node never gets a store. Any thread may call Trouble and the
// accessors.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_STORE_RUNTIME_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_STORE_RUNTIME_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "consensus/log/segment_file.h"
#include "consensus/log/shared_log.h"
#include "kv/blob/blob_options.h"
#include "kv/engine/engine.h"
#include "kv/engine/rocks_engine.h"
#include "range/store.h"
#include "range/types/halt.h"
#include "server/front/routing/front_options.h"
#include "server/loop/runtime/loop_access.h"
#include "server/loop/runtime/peer_links.h"
#include "server/loop/turn/disk_watch.h"
#include "server/loop/turn/event_loop.h"
#include "server/loop/turn/executor.h"
#include "server/loop/turn/lease_thread.h"
#include "server/loop/turn/log_writer.h"
#include "server/loop/turn/turn_watch.h"
#include "server/os/background/reader_pool.h"
#include "server/os/disk/disk_engine.h"
#include "server/os/disk/evidence_folder.h"
#include "server/os/flags/flags.h"
#include "server/telemetry/logging/event_recorder.h"
#include "server/telemetry/metrics/bucket_histogram.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class EventQueue;

class StoreRuntime {
 public:
  // `fatal` must end the process [H-18], and is called on any thread. The registry must outlive
  // this object.
  StoreRuntime(const Flags& flags, MetricsRegistry* registry, EventLoop::Fatal fatal);

  // Starts the executors and the lease thread, which poll these queues even without a store.
  void StartThreads(const std::vector<EventQueue*>& client_queues, EventQueue* peer_queue);
  // Opens the engine and recovers the store from `log`. After an error it may be called again.
  absl::StatusOr<std::unique_ptr<range::Store>> Open(const kv::RocksOptions& rocks,
                                                     const kv::BlobOptions& blob,
                                                     const range::StoreOptions& options,
                                                     consensus::log::SegmentDirectory* log,
                                                     range::CrashJournal* crashes = nullptr);
  const EvidenceFolder& evidence() const { return evidence_; }
  // Starts to drive the store that Open returned. The caller sets `hooks.stores` and
  // `hooks.greeted`. `attached` runs inside the event loop before the store's first turn.
  void Attach(std::unique_ptr<range::Store> store, const FrontOptions& front,
              PeerLinks::Initial peers, EventLoop::Hooks hooks,
              const std::function<void()>& attached);
  // Runs `before` inside the event loop, and then hands leaderships to other stores. Waits at most
  // `timeout` for them to take over. Ranges with one replica go on serving.
  void HandOverLeaderships(consensus::Duration timeout, const std::function<void()>& before);
  // Makes the store refuse new requests. Waits at most `timeout` until the ranges with one replica
  // have answered the writes that they have taken. It must follow HandOverLeaderships.
  void FinishWrites(consensus::Duration timeout);
  // Ends the threads, writes the rest of the log and closes the store.
  void Stop();
  // Closes the engine. Nobody may use engine() any more.
  void CloseEngine() { disk_.reset(); }

  // Returns a sentence if the disk or the event loop hangs, and an empty string otherwise.
  std::string Trouble() const;

  EventLoop* loop() { return &loop_; }
  LoopAccess* access() { return &access_; }
  Executor* executor() { return &executor_; }
  LeaseThread* lease_thread() { return &lease_thread_; }
  // The engine exists from a successful Open until CloseEngine.
  kv::Engine* engine() { return disk_ == nullptr ? nullptr : disk_->engine.get(); }
  const DiskEngine* disk() const { return disk_.get(); }
  const DiskWatch& disk_watch() const { return disk_watch_; }
  const TurnWatch& turn_watch() const { return turn_watch_; }
  // Says how long the engine took to write the batches of applied commands.
  const BucketHistogram& engine_writes() const { return engine_writes_; }

 private:
  void AddPoolMetrics(MetricsRegistry* registry) const;
  LeaseThread::Ports LeasePorts();
  // Returns false if a step of the shutdown has not ended by the deadline.
  bool AwaitHandover(consensus::Instant deadline);
  void OnLogDurable(const consensus::DualInstant& started, consensus::log::Lsn durable);

  const std::string storage_dir_;
  const EventLoop::Fatal fatal_;
  EventRecorder recorder_;
  DiskWatch disk_watch_;
  TurnWatch turn_watch_;
  BucketHistogram engine_writes_{kEtcdDiskBoundsUs};
  std::unique_ptr<DiskEngine> disk_;
  EvidenceFolder evidence_{storage_dir_};
  ReaderPool readers_;
  EventLoop loop_;
  Executor executor_;
  LoopAccess access_;
  LeaseThread lease_thread_;
  std::unique_ptr<LogWriter> log_writer_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_STORE_RUNTIME_H_

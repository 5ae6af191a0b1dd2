// Deletes the files of a store that was set aside, if its successor would not fit beside them.
//
// It does so only while that store is being replaced, and after another node has confirmed that its
// data lives elsewhere. The looks run one after another on the scheduler.

#ifndef RASPUTIN_SERVER_NODE_REPAIR_ROOM_MAKER_H_
#define RASPUTIN_SERVER_NODE_REPAIR_ROOM_MAKER_H_

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <utility>

#include "server/node/repair/second_opinion.h"
#include "server/os/background/slow_work.h"

namespace rasputin::server {

class RoomMaker {
 public:
  using MeasureDisk = std::function<std::filesystem::space_info(const std::string& folder)>;

  // The objects that are passed by pointer must outlive this one.
  RoomMaker(const LocalStore* store, const SecondOpinion* others, WorkScheduler* scheduler,
            MeasureDisk measure = MeasureRealDisk)
      : store_(store), others_(others), scheduler_(scheduler), measure_(std::move(measure)) {}

  // Looks every second, for as long as the node heals.
  void Start();

 private:
  static std::filesystem::space_info MeasureRealDisk(const std::string& folder);
  void Look();
  void MakeRoom(uint64_t old_store, const std::string& folder) const;

  const LocalStore* const store_;
  const SecondOpinion* const others_;
  WorkScheduler* const scheduler_;
  const MeasureDisk measure_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_REPAIR_ROOM_MAKER_H_

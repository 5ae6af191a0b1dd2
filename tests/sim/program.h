// The program that is installed on one machine, with its thread that writes the manifest.
//
// Writes take a while, happen one after the other, and are lost if the process dies first. The
// class is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_PROGRAM_H_
#define RASPUTIN_TESTS_SIM_PROGRAM_H_

#include <chrono>
#include <cstdint>
#include <functional>

#include "range/types/formats.h"
#include "tests/sim/cluster.h"
#include "tests/sim/random.h"

namespace rasputin::sim {

class Program final : public server::VersionPort {
 public:
  Program(Cluster* cluster, int node, Random random)
      : cluster_(cluster), node_(node), random_(random) {}

  void Record(uint32_t prepared, uint32_t in_force) override;
  void Hold(uint32_t version) override;
  server::RecordedVersions recorded() const override;
  // Deletes the file of the hold, as if the machine had been replaced.
  void LoseHold();

  // The caller passes them to Node::SetProgram before each start.
  server::UpgradeOptions options{range::kNewestClusterVersion, std::chrono::seconds(1), {}};

 private:
  void Write(std::function<void(Node*)> write);

  Cluster* const cluster_;
  const int node_;
  Random random_;
  RealTime busy_until_ = 0;
};

// Returns the stores and the cluster version that the node's replica of the meta range has.
storage::v1::MetaQueryResult StoresListedAt(const Node& node);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_PROGRAM_H_

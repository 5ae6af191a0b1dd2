// Tables of stores that do or do not gain from each other.

#include "range/types/headroom.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace rasputin::range {
namespace {

type::v1::ProcessorLoad Load(double used, double spare, double idle, double serial,
                             uint64_t machine) {
  type::v1::ProcessorLoad load;
  load.set_used_cores(used);
  load.set_spare_cores(spare);
  load.set_idle_cores(idle);
  load.set_serial_cores(serial);
  load.set_machine_id(machine);
  return load;
}

TEST(Headroom, LoadMovesOnlyFromALimitToRoom) {
  const struct {
    const char* name;
    type::v1::ProcessorLoad from, to;
    bool relieves;
  } cases[] = {
      {"quotas on one machine", Load(.33, 0, 1, .3, 1), Load(.1, .23, 1, .1, 1), true},
      {"a follower works as hard", Load(.33, 0, 1, .3, 1), Load(.26, .07, 1, .2, 1), false},
      {"two shared cores", Load(1, .6, .6, .95, 1), Load(.01, .6, .6, .01, 1), false},
      {"the same on two machines", Load(1, .6, .6, .95, 1), Load(.01, .6, .6, .01, 2), true},
      {"a full thread, many cores", Load(1, 14, 14, .95, 1), Load(.3, 14, 14, .2, 1), true},
      {"two full threads", Load(1, 14, 14, .95, 1), Load(.8, 14, 14, .7, 2), false},
      {"far from the limit", Load(4, 4, 4, .5, 1), Load(0, 8, 8, 0, 2), false},
      {"idle on a busy machine", Load(.01, 0, 0, .01, 1), Load(0, 8, 8, 0, 2), false},
      {"an empty report", Load(1, 0, 0, 1, 1), {}, false},
  };
  for (const auto& c : cases) EXPECT_EQ(Relieves(c.from, c.to), c.relieves) << c.name;
}

TEST(Headroom, MoreCoresDoNotHelpSerialWork) {
  EXPECT_DOUBLE_EQ(RelativeCapacity(Load(1, 3, 3, 1, 1), Load(0, 64, 64, 0, 2)), 1);
  EXPECT_DOUBLE_EQ(RelativeCapacity(Load(.25, 0, 3, .25, 1), Load(0, .5, 3, 0, 2)), 2);
}

}  // namespace
}  // namespace rasputin::range

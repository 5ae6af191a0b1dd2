// Reads the figures of the process. One that the kernel does not tell is NaN.

#include "server/telemetry/metrics/process_metrics.h"

#include <dirent.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <fstream>
#include <limits>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr double kNotTold = std::numeric_limits<double>::quiet_NaN();

double ProcessCpuSeconds() {
  timespec used = {};
  if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used) != 0) return kNotTold;
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

// Column 0 is the virtual memory, and column 1 the resident memory.
double ProcessMemoryBytes(int column) {
  std::ifstream file("/proc/self/statm");
  uint64_t pages = 0;
  for (int i = 0; i <= column; ++i) file >> pages;
  if (!file) return kNotTold;
  return static_cast<double>(pages) * static_cast<double>(sysconf(_SC_PAGESIZE));
}

double DescriptorsMax() {
  rlimit limit = {};
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? static_cast<double>(limit.rlim_cur) : kNotTold;
}

double OpenDescriptors() {
  constexpr char kFolder[] = "/proc/self/fd";
  // From Linux 6.2 on, the size of the folder is the number. That saves listing thousands.
  struct stat about = {};
  if (stat(kFolder, &about) == 0 && about.st_size > 0) return static_cast<double>(about.st_size);
  DIR* folder = opendir(kFolder);
  if (folder == nullptr) return errno == EMFILE ? DescriptorsMax() : kNotTold;
  int entries = 0;
  while (readdir(folder) != nullptr) ++entries;
  closedir(folder);
  return entries - 3;  // The listing has ".", ".." and its own descriptor.
}

}  // namespace

void AddProcessMetrics(absl::string_view version, absl::string_view commit,
                       MetricsRegistry* registry) {
  registry->AddGauge(
      "rasputin_build_info", "Always 1; the labels name the program.", [] { return 1.0; },
      absl::StrCat("version=\"", version, "\",commit=\"", commit, "\""));
  // The kernel's own figure moves when the clock is set, which would look like a restart.
  const std::chrono::duration<double> start = std::chrono::system_clock::now().time_since_epoch();
  registry->AddGauge("process_start_time_seconds", "Start of the process, in seconds since 1970.",
                     [start] { return start.count(); });
  registry->AddCounterSource("process_cpu_seconds_total",
                             "User and system processor time of the process.", ProcessCpuSeconds);
  registry->AddGauge("process_virtual_memory_bytes", "Virtual memory of the process.",
                     [] { return ProcessMemoryBytes(0); });
  registry->AddGauge("process_resident_memory_bytes", "Resident memory of the process.",
                     [] { return ProcessMemoryBytes(1); });
  registry->AddGauge("process_open_fds", "Open file descriptors.", OpenDescriptors);
  registry->AddGauge("process_max_fds", "Limit of open file descriptors.", DescriptorsMax);
}

}  // namespace rasputin::server
